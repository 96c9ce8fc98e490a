"use strict";
(() => {
  const search = document.getElementById("search");
  const found = document.getElementById("found");
  const fold = document.getElementById("fold");
  const tools = document.getElementById("tools");
  const groups = [...document.querySelectorAll("[data-group]")];
  const items = [...document.querySelectorAll("[data-item]")];
  // Unfold matches only if there are few of them.
  const MAX_UNFOLDED = 20;
  const texts = new Map();
  let unfolded = [];

  const includes = (element, text) => {
    if (!texts.has(element)) {
      texts.set(element, element.textContent.toLowerCase());
    }
    return texts.get(element).includes(text);
  };

  // The heading of a group has the names of its nodes. They apply to all its rules and to the changes for its traffic.
  const matches = (item, text, matchingGroups) => {
    const group = item.closest("[data-group]");
    const related = group ? [group] : (item.dataset.groups ?? "").split(" ").map((number) => groups[number]);
    return includes(item, text) || related.some((one) => matchingGroups.has(one));
  };

  const filter = () => {
    const text = search.value.trim().toLowerCase();
    const matchingGroups = new Set(groups.filter((group) => includes(group.firstElementChild, text)));
    const visible = items.filter((item) => {
      item.hidden = !matches(item, text, matchingGroups);
      return !item.hidden;
    });
    for (const part of [...groups, ...document.querySelectorAll("main > section")]) {
      part.hidden = !matchingGroups.has(part) && part.querySelector("[data-item]:not([hidden])") === null;
    }
    unfolded.forEach((item) => { item.open = false; });
    unfolded = text && visible.length <= MAX_UNFOLDED ? visible.filter((item) => item.open === false) : [];
    unfolded.forEach((item) => { item.open = true; });
    found.textContent = text && `${visible.length} found`;
  };

  fold.addEventListener("click", () => {
    const unfold = fold.getAttribute("aria-pressed") === "false";
    document.querySelectorAll("details:not(.names)").forEach((details) => { details.open = unfold; });
    fold.setAttribute("aria-pressed", String(unfold));
  });
  search.addEventListener("input", filter);
  tools.addEventListener("submit", (event) => event.preventDefault());
  tools.hidden = false;
})();
