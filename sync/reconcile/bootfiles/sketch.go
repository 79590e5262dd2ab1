package bootfiles

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/topology"
)

// SomeAccount stands for an account that is not known yet. It is the one of AWS's own examples.
const SomeAccount = "123456789012"

// Sketch gives a cluster what kops puts on AWS for it, as far as its manifests tell. It reads which version of kops wrote the
// state store, because another one may reject the manifests.
func (f Furnisher) Sketch(ctx context.Context, c desired.Cluster) (desired.Cluster, error) {
	request := c.Sketch(SomeAccount)
	request.Environment = f.Environment
	request.Registries = f.Registries
	request.Predict = func() (rendering.Request, error) { return f.observeFacts(ctx, c, request) }
	sketched, err := renderSketch(ctx, f.Renderer, c, kopsVersion(c, rendering.Request{Store: f.readKopsVersion(ctx, c)}), request)
	if errors.Is(err, kopsbin.ErrNotFound) || errors.Is(err, kopsbin.ErrUnsupported) {
		// Another kops is good enough to know what to observe. Complete fails, and the planner then knows enough to name a remedy.
		if other, otherErr := renderSketch(ctx, f.Renderer, c, c.Policy.KopsVersion, request); otherErr == nil {
			return other, nil
		}
	}
	return sketched, err
}

// readKopsVersion is empty if the store cannot be read, which [Furnisher.Complete] reports.
func (f Furnisher) readKopsVersion(ctx context.Context, c desired.Cluster) map[string]string {
	if f.Stores == nil {
		return nil
	}
	store, err := f.Stores.Open(ctx, c.ConfigBase)
	if err != nil {
		return nil
	}
	text, _ := store.Read(ctx, topology.KopsVersionFile)
	return map[string]string{topology.KopsVersionFile: string(text)}
}

// Sketch is [Furnisher.Sketch] where there is neither AWS nor a state store.
func Sketch(ctx context.Context, r Renderer, c desired.Cluster, account string) (desired.Cluster, error) {
	return renderSketch(ctx, r, c, c.Policy.KopsVersion, c.Sketch(account))
}

func renderSketch(ctx context.Context, r Renderer, c desired.Cluster, version string, request rendering.Request) (desired.Cluster, error) {
	made, err := r.Render(ctx, version, request)
	if err != nil {
		return c, fmt.Errorf("ask kops what it makes of %s: %w", c.Name, err)
	}
	if len(made.Problems) > 0 {
		return c, sketchRefusal(c, made)
	}
	sketched, err := furnished(c, made, "")
	if err != nil { // it depends on nothing but the manifests
		return c, RefusalError{Problems: []desired.Problem{c.Problem("", "", err.Error())}}
	}
	return sketched, nil
}

// sketchRefusal names no value that the sketch made up.
func sketchRefusal(c desired.Cluster, made rendering.Result) RefusalError {
	refusal := refusalOf(c, made)
	for i, p := range refusal.Problems {
		refusal.Problems[i].Message = c.HidePlaceholders(p.Message)
	}
	return refusal
}

// Judge lets [desired.BuildIn] tell at once what it finds itself and what kops has against the same manifests. Clusters without
// an error are only asked about if all is set: others ask when they plan. failed is called if the context ends.
func Judge(ctx context.Context, r Renderer, all bool, failed func(error)) desired.Judge {
	return func(c desired.Cluster, refused bool) (desired.Cluster, []desired.Problem) {
		if !refused && !all {
			return c, nil
		}
		made, err := Sketch(ctx, r, c, SomeAccount)
		refusal, is := errors.AsType[RefusalError](err)
		switch {
		case refused: // what names no field follows from the error that is known
			return made, slices.DeleteFunc(refusal.Problems, func(p desired.Problem) bool { return p.Path == "" })
		case err == nil || is:
		case ctx.Err() != nil:
			failed(err)
		case errors.Is(err, kopsbin.ErrNotFound) || errors.Is(err, kopsbin.ErrUnsupported):
			return c, []desired.Problem{c.KopsVersionProblem(errors.Unwrap(err).Error())}
		default: // kops ended on these manifests, which says nothing of the other clusters
			return c, []desired.Problem{c.Problem("", "", err.Error())}
		}
		return made, refusal.Problems
	}
}
