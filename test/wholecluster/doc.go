// Package wholecluster tests Quorate on whole clusters that boot with kops's own software.
//
// Each instance of the simulated region is a container with its own systemd. It runs the user data that kops wrote, which
// downloads nodeup and installs a kubelet. The API servers, controller managers, schedulers, kube-proxy, CoreDNS and its
// autoscaler, kops-controller, kops's channels and the AWS cloud controller manager are the real programs. The cloud controller
// creates the VPC routes that connect the pods (kubenet), and the load balancers of Services.
//
// Instances reach AWS, downloads and container images by their real host names: the test's own DNS server and certificate
// authority redirect them to this process (internet_test.go). User data, manifests and the state store are therefore those of a
// real cluster. Only the checksums of downloads are rewritten.
//
// etcd-manager is not available as a module, so sim/etcdmanager runs etcd unless the test is given a build of the real one.
// Either runs the release of etcd that kops asks for.
// There is no EBS driver and no node termination handler.
//
// The tests need root, cgroup v1, and the programs that `make bin/machines` builds. Start with TestWholeCluster.
package wholecluster
