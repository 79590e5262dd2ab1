package main

import (
	"errors"
	"slices"
	"strings"

	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kops/pkg/apis/kops"
	"k8s.io/kops/pkg/apis/kops/validation"
	"k8s.io/kops/upup/pkg/fi/cloudup"

	"github.com/quorate/quorate/desired/rendering"
)

// against is all that kops has against the manifests, beginning with the error that ended it. kops checks the groups when the
// cluster is right, stops at the first one that is not, and does not say which one that is: so each is shown to it alone.
func (w *world) against(cluster *kops.Cluster, err error) []rendering.Problem {
	said := complaints(err)
	var ofGroups []rendering.Problem
	for _, g := range w.copies() {
		full, unfit := cloudup.PopulateInstanceGroupSpec(cluster, g, w.cloud, nil)
		if unfit != nil {
			full = g
		}
		checked := validation.CrossValidateInstanceGroup(full, cluster, w.cloud, unfit == nil).ToAggregate()
		for _, p := range append(complaints(checked), complaints(unfit)...) {
			ofGroup := rendering.Problem{Group: g.Name, Path: strings.TrimPrefix(p.Path, g.Name+"."), Message: p.Message}
			if (p.Path != "" || slices.Contains(said, p)) && !slices.Contains(ofGroups, ofGroup) {
				said = slices.DeleteFunc(said, func(other rendering.Problem) bool { return other == p })
				ofGroups = append(ofGroups, ofGroup)
			}
		}
	}
	return append(said, ofGroups...)
}

// complaints are the problems of an error, whatever sort it is of.
func complaints(err error) []rendering.Problem {
	if problems := problemsOf(err); problems != nil || err == nil {
		return problems
	}
	if strings.Contains(err.Error(), "could not find ciliumpassword") { // kops prints the remedy, and does not return it
		return []rendering.Problem{{
			Path:    "spec.networking.cilium.enableEncryption",
			Message: "IPsec has no keys; make them: quorate secret ciliumpassword --from FILE MANIFEST",
		}}
	}
	return []rendering.Problem{{Message: err.Error()}}
}

// problemsOf are the errors that the author of a manifest can repair; nil if err is of another sort.
func problemsOf(err error) []rendering.Problem {
	var problems []rendering.Problem
	each := []error{err}
	if all, is := errors.AsType[utilerrors.Aggregate](err); is {
		each = utilerrors.Flatten(all).Errors()
	}
	for _, err := range each {
		if wrong, is := errors.AsType[*field.Error](err); is {
			problems = append(problems, rendering.Problem{Path: wrong.Field, Message: sentence(wrong)})
		}
	}
	return problems
}

// sentence says what is wrong with a field, in words that do not depend on how kops checks it.
func sentence(wrong *field.Error) string {
	body := strings.TrimPrefix(strings.TrimPrefix(wrong.ErrorBody(), wrong.Type.String()), ": ")
	switch wrong.Type {
	case field.ErrorTypeRequired:
		return strings.TrimSuffix("it is missing: "+body, ": ")
	case field.ErrorTypeNotSupported:
		return strings.Replace(body, ": supported values: ", " is not known here; use ", 1)
	case field.ErrorTypeDuplicate:
		return body + " is there twice; keep one"
	case field.ErrorTypeNotFound:
		return body + " is not there"
	default:
		return body
	}
}
