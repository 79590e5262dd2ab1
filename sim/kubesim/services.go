package kubesim

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

// NewService returns a Service of type LoadBalancer for the pods with the label app=NAME.
func NewService(namespace, name string, nodePort int32, policy corev1.ServiceExternalTrafficPolicy) corev1.Service {
	return corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
		Spec: corev1.ServiceSpec{
			Type:                  corev1.ServiceTypeLoadBalancer,
			Selector:              map[string]string{"app": name},
			Ports:                 []corev1.ServicePort{{Protocol: corev1.ProtocolTCP, Port: 80, NodePort: nodePort}},
			ExternalTrafficPolicy: policy,
		},
	}
}

// ApplyService creates or replaces a Service. No controller acts on it: it gets no ports, endpoints or load balancer.
func (c *Cluster) ApplyService(service corev1.Service) {
	c.lock()
	defer c.unlock()

	c.storeService(service)
}

func (c *Cluster) storeService(service corev1.Service) *corev1.Service {
	service.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Service"}
	service.UID = types.UID("service-" + service.Namespace + "-" + service.Name)
	service.CreationTimestamp = c.now()

	c.services[keyOf(&service)] = service
	return &service
}

// createService replaces any Service of the same name.
func (c *Cluster) createService(r request) (runtime.Object, *apierrors.StatusError) {
	var service corev1.Service
	if err := r.decode(&service); err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}

	service.Namespace = r.namespace()
	return c.storeService(service), nil
}

func (c *Cluster) getService(r request) (runtime.Object, *apierrors.StatusError) {
	service, found := c.services[r.key()]
	if !found {
		return nil, notFound("services", r.name())
	}
	return &service, nil
}

func (c *Cluster) deleteService(r request) (runtime.Object, *apierrors.StatusError) {
	service, failure := c.getService(r)
	delete(c.services, r.key())
	return service, failure
}

func (c *Cluster) listServices(r request) (runtime.Object, *apierrors.StatusError) {
	var services []corev1.Service
	for _, key := range slices.Sorted(maps.Keys(c.services)) {
		services = append(services, c.services[key])
	}

	return &corev1.ServiceList{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ServiceList"},
		Items:    filter(services, r.selector()),
	}, nil
}
