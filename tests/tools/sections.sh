#!/usr/bin/env bash
# Functions that divide the output of a script into sections, and print the time of each at the end.
# The CPU time is that of the commands that have ended, without processes that have left them, such as containers.
#
#   section TITLE       begins a section. The one before it has passed, unless it has set section_result
#   end_sections CODE   prints the table. Call it in the trap for EXIT, with the exit code

section_title=
section_rows=()
# Without these, the trap for EXIT sees the code 0 after a signal, and the interrupted section has "passed".
trap 'exit 130' INT
trap 'exit 143' TERM

minutes() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }

# Sets cpu_seconds. A subshell would have its own counters.
read_cpu_time() {
    local fields
    read -ra fields <"/proc/$BASHPID/stat"
    cpu_seconds=$(((fields[15] + fields[16]) / 100))
}

close_section() {
    [ -n "$section_title" ] || return 0
    read_cpu_time
    section_rows+=("$(printf '%-8s %6s %6s  %s' "$section_result" "$(minutes $((SECONDS - section_start)))" \
        "$(minutes $((cpu_seconds - section_cpu)))" "$section_title")")
    section_title=
}

section() {
    close_section
    read_cpu_time
    section_title=$1 section_start=$SECONDS section_cpu=$cpu_seconds section_result=passed
    printf '\n=== %s  %s\n' "$(minutes "$SECONDS")" "$1"
}

end_sections() {
    [ "$1" = 0 ] || section_result=FAILED
    close_section
    [ "${#section_rows[@]}" -gt 0 ] || return 0
    printf '\n%-8s %6s %6s\n' result time CPU
    printf '%s\n' "${section_rows[@]}"
    printf '%-8s %6s %6s\n' total "$(minutes "$SECONDS")" "$(minutes "$cpu_seconds")"
}
