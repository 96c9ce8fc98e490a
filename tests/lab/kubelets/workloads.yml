---
apiVersion: v1
kind: List
items:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 2
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          # httpd ignores SIGTERM, so its endpoint is terminating for this long.
          terminationGracePeriodSeconds: 3
          containers:
            - name: web
              image: localhost/busybox:1
              command: [sh, -c, "hostname >/tmp/index.html; touch /tmp/ready; exec httpd -f -p 8080 -h /tmp"]
              ports: [{name: http, containerPort: 8080}]
              readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 1, timeoutSeconds: 5}
  - apiVersion: v1
    kind: Service
    metadata: {name: web}
    spec:
      type: NodePort
      clusterIP: 10.96.0.80
      selector: {app: web}
      ports: [{name: http, port: 80, targetPort: http, nodePort: 30080}]
  - apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: client}
    spec:
      selector: {matchLabels: {app: client}}
      template:
        metadata: {labels: {app: client}}
        spec:
          containers: [{name: client, image: "localhost/busybox:1"}]
