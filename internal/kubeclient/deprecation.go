package kubeclient

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/quorate/quorate/internal/printable"
)

const (
	// deprecationMetric is set for each deprecated API that an API server has served since it started:
	// https://kubernetes.io/docs/reference/using-api/deprecation-policy/#rest-resources-aka-api-objects
	deprecationMetric = "apiserver_requested_deprecated_apis"
	apiServerPort     = 443
	// maxMetricsBytes bounds the response of /metrics. In a large cluster it has some tens of megabytes.
	maxMetricsBytes = 256 << 20
)

// A DeprecatedAPI is a deprecated Kubernetes API that clients have requested.
type DeprecatedAPI struct {
	// Name is GROUP/VERSION and the resource: "flowcontrol.apiserver.k8s.io/v1beta3 flowschemas".
	Name string
	// RemovedRelease is the version of Kubernetes that no longer serves it, such as "1.32"; empty if none is planned.
	RemovedRelease string
}

// Deprecations lists the deprecated APIs that a cluster's API servers have served.
type Deprecations struct {
	APIs []DeprecatedAPI // sorted by name
	// Servers counts the API servers whose metrics were read. If that is not all of them, Err says why.
	Servers int
	Err     error
}

// ReadDeprecations reads the metrics of the API server on each instance, because each server counts only its own requests. If
// no port can be forwarded, it falls back to the one server that the load balancer picks.
func (p PortForwarder) ReadDeprecations(ctx context.Context, instances []string) Deprecations {
	result := p.readDeprecationsOfEach(ctx, instances)

	if result.Servers == 0 {
		apis, err := readDeprecations(ctx, p.api)
		if err != nil {
			return Deprecations{Err: err}
		}

		result.APIs = apis
		result.Servers = 1
		if len(instances) <= 1 {
			result.Err = nil // the load balancer can only have picked that server
		}
	}

	slices.SortFunc(result.APIs, func(a, b DeprecatedAPI) int { return strings.Compare(a.Name, b.Name) })
	result.APIs = slices.Compact(result.APIs)
	return result
}

// readDeprecationsOfEach reads the metrics of all instances concurrently. Err is that of the first instance in the list that
// has failed, so that the same failures give the same message.
func (p PortForwarder) readDeprecationsOfEach(ctx context.Context, instances []string) Deprecations {
	apis := make([][]DeprecatedAPI, len(instances))
	errs := make([]error, len(instances))

	var wg sync.WaitGroup
	for i, instance := range instances {
		wg.Go(func() { apis[i], errs[i] = p.readDeprecationsOf(ctx, instance) })
	}
	wg.Wait()

	result := Deprecations{Err: cmp.Or(errs...)}
	for i, err := range errs {
		if err == nil {
			result.APIs = append(result.APIs, apis[i]...)
			result.Servers++
		}
	}
	return result
}

// readDeprecationsOf reads the metrics of one instance's API server through a forwarded port. It keeps the cluster's address in
// the URL, so that the server's certificate is verified as usual.
func (p PortForwarder) readDeprecationsOf(ctx context.Context, instance string) ([]DeprecatedAPI, error) {
	config, err := p.Config(ctx)
	if err != nil {
		return nil, err
	}

	conn, err := p.dialPod(ctx, "kube-apiserver", instance, apiServerPort)
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	// The forwarded connection replaces both the proxy and the dial.
	config = rest.CopyConfig(config)
	config.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil }
	config.Dial = func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("create a client for the API server on instance %s: %w", instance, err)
	}

	apis, err := readDeprecations(ctx, api)
	if err != nil {
		return nil, fmt.Errorf("the API server on instance %s: %w", instance, err)
	}
	return apis, nil
}

// readDeprecations reads /metrics from the API server that api connects to, and returns the deprecated APIs in it.
func readDeprecations(ctx context.Context, api kubernetes.Interface) ([]DeprecatedAPI, error) {
	metrics, err := api.CoreV1().RESTClient().Get().
		AbsPath("/metrics").
		SetHeader("Accept", "text/plain").
		MaxRetries(0).
		Stream(ctx)
	if apierrors.IsForbidden(err) {
		return nil, fmt.Errorf("the credentials lack get on the nonResourceURL /metrics: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("read /metrics: %w", err)
	}
	defer metrics.Close()

	return parseDeprecations(io.LimitReader(metrics, maxMetricsBytes))
}

// parseDeprecations extracts the deprecated APIs from Prometheus text. It parses only the lines of deprecationMetric, because
// parsing all metrics would take hundreds of megabytes.
func parseDeprecations(metrics io.Reader) ([]DeprecatedAPI, error) {
	var text bytes.Buffer
	lines := bufio.NewScanner(metrics)
	for lines.Scan() {
		if bytes.HasPrefix(lines.Bytes(), []byte(deprecationMetric+"{")) {
			text.WriteString(lines.Text() + "\n")
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read /metrics: %w", err)
	}

	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(&text)
	if err != nil {
		return nil, fmt.Errorf("parse /metrics: %w", err)
	}

	var apis []DeprecatedAPI
	for _, series := range families[deprecationMetric].GetMetric() {
		labels := map[string]string{}
		for _, label := range series.GetLabel() {
			labels[label.GetName()] = printable.Line(label.GetValue())
		}

		groupVersion := path.Join(labels["group"], labels["version"])
		resource := path.Join(labels["resource"], labels["subresource"])
		apis = append(apis, DeprecatedAPI{Name: groupVersion + " " + resource, RemovedRelease: labels["removed_release"]})
	}
	return apis, nil
}
