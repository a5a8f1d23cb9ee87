package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/trust"
	"warren/fleet/job"
	"warren/fleet/search"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
)

// ambiguityWait is how long a controller may take to say whether a device's name is
// also that of a saved search.
const ambiguityWait = time.Second

// jobSelection is what a job's selector stands for.
type jobSelection struct {
	devices            []trust.Device  // by name
	polled             []job.Agentless // by name
	scope              *jobv1.Scope    // of a continuous job
	single, everything bool
	leftOut            uint32
}

// selectTargets leaves out WireGuard clients, unless they are named.
func (js *Jobs) selectTargets(ctx context.Context, spec *jobv1.Spec) (out jobSelection, err error) {
	var words []string
	for _, word := range spec.GetSelector() {
		words = append(words, strings.TrimSpace(word))
	}
	if len(words) == 0 || slices.Contains(words, "") { // as from "$UNSET"
		return out, fault.New(fault.Invalid, "the selector is empty").Try("a device, tag:T, or true for all machines")
	}
	f := js.devices.Finder(ctx)
	f.ExpectsDevices = true
	named, searches := map[string]bool{}, false
	for _, word := range words[:min(len(words), directory.MaxSelector)] {
		if d, err := js.devices.Live(word); err == nil {
			named[d.ID.String()] = true
		} else if search.Group(word) == nil {
			searches = true
		}
	}
	if searches || spec.GetAgentless() {
		js.peers.LookFirst(ctx)
	} else {
		js.avoidWaiting(f, spec)
	}
	all := f.Known()
	runsNothing := func(d search.Device) bool {
		unfit := d.Record.GetRole() == client.RoleClient || spec.GetWork().GetAction().GetName() == job.PowerOn
		return d.Record.GetRevoked() || unfit && !named[d.Record.GetId()]
	}
	all = slices.DeleteFunc(all, runsNothing)
	candidates, err := js.candidates(ctx, f, words, spec.GetAgentless(), spec.GetWork())
	if err != nil {
		return out, err
	}
	found, polled, err := selectAmong(ctx, f, words, all, candidates)
	if err != nil {
		return out, err
	}
	for _, d := range polled {
		if r := d.Record; strings.EqualFold(words[0], r.GetName()) || strings.EqualFold(words[0], r.GetId()) {
			named[r.GetId()] = true
		}
	}
	out.single, out.everything, out.leftOut = len(words) == 1 && len(named) == 1, len(found) == len(all) && len(polled) == 0, f.Undecided
	if out.polled = polled; spec.GetContinuous() && len(polled) > 0 {
		err = fault.New(fault.Invalid, "%q is a device without an agent, which a continuous job cannot include", polled[0].Record.GetName()).Try("again without --continuous")
	} else if spec.GetContinuous() {
		out.scope, err = js.scope(f.Saved, words)
	} else if len(found)+len(polled) == 0 {
		err = noTarget(f, words, spec.GetAgentless(), spec.GetWork())
	}
	if err == nil {
		out.devices, err = f.Trusted(found)
	}
	return out, err
}

// avoidWaiting is for a selector of devices and groups alone. Controllers could
// only add that a name is ambiguous, which a preview has ruled out already.
func (js *Jobs) avoidWaiting(f *directory.Finder, spec *jobv1.Spec) {
	f.OptionalWait = ambiguityWait
	if len(spec.GetPreviewed()) > 0 || !js.controllers.Reachable() {
		f.Saved = map[string]string{}
	}
}

// scope is a selector as a standing job signs it. Machines cannot check a search,
// so with one the scope is all machines, which controllers narrow.
func (js *Jobs) scope(saved map[string]string, words []string) (*jobv1.Scope, error) {
	s := &jobv1.Scope{}
	var terms []string
	for _, word := range words {
		kind, name, _ := strings.Cut(word, ":")
		switch query := cmp.Or(saved[word], word); {
		case search.Group(word) != nil && kind == "tag":
			s.Tags, terms = append(s.Tags, name), append(terms, fmt.Sprintf("%q in device.tags", name))
		case search.Group(word) != nil && kind == "site":
			s.Sites, terms = append(s.Sites, name), append(terms, fmt.Sprintf("device.site == %q", name))
		case search.Group(word) != nil:
			s.Customers, terms = append(s.Customers, name), append(terms, fmt.Sprintf("device.customer == %q", name))
		case search.IsExpression(query):
			s.All, terms = true, append(terms, query)
		case saved[word] != "":
			return nil, fault.New(fault.Invalid, "the saved search %q is free text, which a continuous job cannot follow", word).Try("a tag, or a CEL expression")
		default:
			d, err := js.devices.Live(word)
			if err != nil {
				return nil, err
			}
			s.Nodes, terms = append(s.Nodes, d.ID[:]), append(terms, fmt.Sprintf("device.id == %q", d.ID))
		}
	}
	switch {
	case !s.GetAll():
		return s, nil
	case slices.Contains(terms, "true"):
		return &jobv1.Scope{All: true}, nil
	case len(terms) == 1:
		return &jobv1.Scope{All: true, Filter: terms[0]}, nil
	}
	filter := "(" + strings.Join(terms, ") || (") + ")"
	_, err := search.Compile(filter)
	return &jobv1.Scope{All: true, Filter: filter}, err
}
