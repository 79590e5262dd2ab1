# An application with a disruption budget, and a cluster-critical Deployment. With three workers, each runs one pod of both.
set -e
request POST "$API/apis/apps/v1/namespaces/shop/deployments" '{"metadata": {"name": "web"}, "spec": {"replicas": 3, "template": {"metadata": {"labels": {"app": "web"}}}}}'
request POST "$API/apis/policy/v1/namespaces/shop/poddisruptionbudgets" '{"metadata": {"name": "web"}, "spec": {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "web"}}}}'
request POST "$API/apis/apps/v1/namespaces/kube-system/deployments" '{"metadata": {"name": "metrics-server"}, "spec": {"replicas": 3, "template": {"spec": {"priorityClassName": "system-cluster-critical"}}}}'
