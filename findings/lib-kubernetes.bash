# SPDX-License-Identifier: GPL-2.0-or-later
# Sourced by the findings about Kubernetes, in place of lib.bash. Their script begins with `. /kubernetes`, which starts etcd, the API
# server and the controllers of endpoints, in their default settings. No kubelet runs. It gives them these functions:
#
#   api METHOD PATH [JSON]   calls the API as its admin
#   pod NAME ADDRESS         adds a ready pod with the label app=web
#   slices                   prints the EndpointSlices of the Service web, as an array
. "$(dirname "$0")/lib.bash"

packages etcd-server=3.4.23-4+b4 curl=7.88.1-10+deb12u15 jq=1.6-2.1+deb12u3 openssl=3.0.22-1~deb12u2
conda kubernetes-server=1.34.3
cat > "$root/kubernetes" <<'SCRIPT'
cd /tmp
server=https://127.0.0.1:6443
services=/api/v1/namespaces/default/services
pods=/api/v1/namespaces/default/pods
web_slices='/apis/discovery.k8s.io/v1/endpointslices?labelSelector=kubernetes.io/service-name=web'

api() {
    [ "$1" = PATCH ] && type=merge-patch+json || type=json
    curl -skN -X "$1" -H 'Authorization: Bearer admin' -H "Content-Type: application/$type" ${3:+-d "$3"} "$server$2"
}
pod() {
    api POST $pods '{"metadata": {"name": "'$1'", "labels": {"app": "web"}},
        "spec": {"nodeName": "node", "containers": [{"name": "c", "image": "none"}]}}' > /dev/null
    api PATCH $pods/$1/status '{"status": {"phase": "Running", "podIP": "'$2'", "podIPs": [{"ip": "'$2'"}],
        "conditions": [{"type": "Ready", "status": "True"}]}}' > /dev/null
}
slices() { api GET "$web_slices" | jq .items; }

openssl genrsa -out accounts.key 2> /dev/null
echo admin,admin,1,system:masters > tokens
echo '{"clusters": [{"name": "c", "cluster": {"server": "'$server'", "insecure-skip-tls-verify": true}}], "current-context": "c",
    "users": [{"name": "u", "user": {"token": "admin"}}], "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}]}' > config
etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
    --listen-peer-urls http://127.0.0.1:2380 --initial-advertise-peer-urls http://127.0.0.1:2380 \
    --initial-cluster default=http://127.0.0.1:2380 > /dev/null 2>&1 &
kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 192.0.2.1 --cert-dir . --token-auth-file tokens \
    --disable-admission-plugins ServiceAccount --service-cluster-ip-range 10.96.0.0/24 --service-account-issuer https://example.org \
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key > /dev/null 2>&1 &
until [ "$(api GET /readyz)" = ok ] && api GET /api/v1/namespaces/default | grep -q Active; do sleep 1; done
kube-controller-manager --kubeconfig config --leader-elect=false --secure-port 0 \
    --controllers endpoint,endpointslice,endpointslicemirroring,garbagecollector > /dev/null 2>&1 &
api POST /api/v1/nodes '{"metadata": {"name": "node"}}' > /dev/null
SCRIPT
