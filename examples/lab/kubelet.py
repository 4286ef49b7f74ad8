"""kubelet.py POD IP: runs the containers of a pod as processes of this machine, each time that the
pod is created. It knows only the fields that examples/kubernetes/app.yaml uses."""
import json
import os
import pathlib
import re
import ssl
import subprocess
import sys
import time
import urllib.request

NAME, IP = sys.argv[1:]
POD = f"pods/{NAME}"
CA = pathlib.Path(os.environ["TANIST_LAB"], "server.crt").read_text()
TLS = ssl.create_default_context(cadata=CA)


def api(method, path, body=None):
    """None: there is no such object."""
    kind = "merge-patch+json" if method == "PATCH" else "json"
    request = urllib.request.Request(
        f"https://front:6443/api/v1/namespaces/notes/{path}", body and json.dumps(body).encode(),
        {"Authorization": "Bearer admin-token", "Content-Type": f"application/{kind}"}, method=method)
    try:
        return json.load(urllib.request.urlopen(request, context=TLS))
    except urllib.error.HTTPError as error:
        if error.code != 404:
            raise


def spawn(spec, container, command=None, **more):
    env = {name: value for name, value in os.environ.items() if name.startswith("KUBERNETES_")}
    env["PATH"] = "/usr/local/bin:/usr/bin"
    for entry in container.get("env", []):
        if "value" in entry:
            env[entry["name"]] = re.sub(r"\$\((\w+)\)", lambda name: env[name[1]], entry["value"])
        elif not (source := entry["valueFrom"].get("configMapKeyRef")):
            env[entry["name"]] = NAME
        elif found := api("GET", "configmaps/" + source["name"]):
            env[entry["name"]] = found["data"][source["key"]]
    user = spec["securityContext"]
    return subprocess.Popen(command or container["command"], env=env, cwd="/", extra_groups=[],
                            user=user["runAsUser"], group=user["runAsGroup"], **more)


def mount_volumes(spec):
    account = pathlib.Path("/var/run/secrets/kubernetes.io/serviceaccount")
    (account / "..data").mkdir(parents=True, exist_ok=True)
    token = api("POST", f"serviceaccounts/{spec['serviceAccountName']}/token", {"spec": {}})
    for name, text in {"token": token["status"]["token"], "ca.crt": CA, "namespace": "notes"}.items():
        (account / "..data" / name).write_text(text)
        (account / name).unlink(missing_ok=True)
        (account / name).symlink_to(f"..data/{name}")
    subprocess.run(f"chgrp -R {spec['securityContext']['fsGroup']} /srv && chmod -R g+rwX /srv && "
                   "find /srv -type d -exec chmod g+s {} +", shell=True, check=True)


def run(spec):
    if "nodeName" not in spec:
        api("POST", POD + "/binding", {"metadata": {"name": NAME}, "target": {"name": NAME}})
    mount_volumes(spec)
    for container in spec["initContainers"]:
        assert spawn(spec, container).wait() == 0
    processes = [spawn(spec, container) for container in spec["containers"]]
    while "deletionTimestamp" not in api("GET", POD)["metadata"]:
        ready = all(spawn(spec, each, each["readinessProbe"]["exec"]["command"],
                          stdout=subprocess.DEVNULL).wait() == 0
                    for each in spec["containers"] if "readinessProbe" in each)
        api("PATCH", POD + "/status", {"status": {
            "phase": "Running", "podIP": IP, "conditions": [{"type": "Ready", "status": str(ready)}]}})
        time.sleep(1)
    for process in processes:
        process.terminate()
    for process in processes:
        process.wait(spec["terminationGracePeriodSeconds"])
    api("DELETE", POD, {"gracePeriodSeconds": 0})


while True:
    if pod := api("GET", POD):
        run(pod["spec"])
    time.sleep(0.5)
