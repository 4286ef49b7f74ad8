# Two pods with one database each. A Lease has the third vote: docs/tasks/kubernetes.md.
# The image is yours. It needs your application, Tanist, libcurl, bash, curl and sqlite3.
apiVersion: v1
kind: ServiceAccount
metadata: {name: app}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: app}
rules:
  # The self-test makes and deletes a Lease with a random name.
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, patch, delete]}
  - {apiGroups: [""], resources: [pods], resourceNames: [app-0, app-1], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: app}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: app}
subjects: [{kind: ServiceAccount, name: app}]
---
# The pods must find each other before they are ready.
apiVersion: v1
kind: Service
metadata: {name: app-nodes}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: app}
  ports: [{name: tanist, port: 7400}]
---
apiVersion: v1
kind: Service
metadata: {name: app-primary}
spec:
  selector: {app: app, role: primary}
  ports: [{name: http, port: 8000}]
---
apiVersion: v1
kind: Service
metadata: {name: app-replica}
spec:
  selector: {app: app, role: replica}
  ports: [{name: http, port: 8000}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: app}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: app}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: app}
spec:
  replicas: 2
  serviceName: app-nodes
  podManagementPolicy: Parallel  # one pod alone may never become ready
  minReadySeconds: 5             # a rolling update waits until commits have two copies again
  selector: {matchLabels: {app: app}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
  template:
    metadata: {labels: {app: app}}
    spec:
      serviceAccountName: app
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch  # a chmod at each start would look like a restore
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: app}}}
      initContainers:
        # Only the pod that the ConfigMap app-new names begins a database. Else a pod that lost its
        # volume would come back as a second, empty primary.
        - name: create
          image: &image registry.example/notes:1
          securityContext: &confined {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: &data [{name: data, mountPath: /srv}]
          env:
            - {name: FIRST, valueFrom: {configMapKeyRef: {name: app-new, key: pod, optional: true}}}
          command:
            - bash
            - -ec
            - |
              [ "$HOSTNAME" = "$FIRST" ] && [ ! -e /srv/app.db-tanist ] || exit 0
              sqlite3 /srv/app.db 'CREATE TABLE IF NOT EXISTS notes(id INTEGER PRIMARY KEY, text)'
              tanist init /srv/app.db
      containers:
        - name: app
          image: *image
          securityContext: *confined
          volumeMounts: *data
          env: [{name: LD_PRELOAD, value: /usr/local/lib/tanist.so}]
          # Keep the first line. On a new volume, a program that comes before tanistd would open a
          # database that is not replicated, and obey neither `ack` nor the lease.
          command:
            - bash
            - -c
            - |
              until [ -e /srv/app.db-tanist/node ] && [ -s /srv/app.db ]; do sleep 0.1; done
              exec python3 /usr/local/lib/notes.py /srv/app.db
        # If the primary's pod is deleted, SIGTERM makes tanistd hand the role over.
        - name: tanistd
          image: *image
          securityContext: *confined
          volumeMounts: *data
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TANIST_ADVERTISE, value: "tcp://$(POD).app-nodes:7400"}
            - {name: TANIST_FAILOVER, value: automatic}
            - {name: TANIST_FAILOVER_PROFILE, value: lan}
            - {name: TANIST_AUTHORITY, value: "kubernetes://app"}
            - {name: TANIST_ACK, value: "durable:1"}
            - {name: TANIST_ACK_TIMEOUT, value: 1s}
            - {name: TANIST_ON_TIMEOUT, value: degrade}
          command: [tanistd, --db, /srv/app.db, --listen, "tcp://0.0.0.0:7400", --http, "127.0.0.1:7480"]
          # Not /health: that fails on a primary that has lost its replica and still takes writes.
          readinessProbe:
            periodSeconds: 1
            exec:
              command: [bash, -c, "curl -sf 127.0.0.1:7480/primary || curl -sf '127.0.0.1:7480/replica?lag=30s'"]
        # Sets the label `role` at each change, and twice a minute. The primary labels the other pod,
        # too, because a dead pod cannot. A wrong label is safe: a replica refuses writes.
        - name: label
          image: *image
          securityContext: *confined
          command:
            - bash
            - -c
            - |
              trap exit TERM
              cd /var/run/secrets/kubernetes.io/serviceaccount
              api=$KUBERNETES_SERVICE_HOST
              [[ $api != *:* ]] || api="[$api]"
              label() {
                curl -sSf -m 2 -o /dev/null --cacert ca.crt -X PATCH \
                  -H @<(echo "Authorization: Bearer $(<token)") -H 'Content-Type: application/merge-patch+json' \
                  -d "{\"metadata\": {\"labels\": {\"role\": \"$2\"}}}" \
                  "https://$api:$KUBERNETES_SERVICE_PORT/api/v1/namespaces/$(<namespace)/pods/$1"
              }
              while sleep 0.25; do
                curl -sf -m 1 -o /dev/null 127.0.0.1:7480/primary && role=primary || role=replica
                wanted="$role $((SECONDS / 30))"
                [ "$wanted" != "$shown" ] && label "$HOSTNAME" $role && shown=$wanted || continue
                [ $role = replica ] || label "app-$((1 - ${HOSTNAME##*-}))" replica
              done
