package transfer

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"warren/node/client"
	"warren/node/fault"
	"warren/session/files/filecopy"
)

// Status is how far a copy has come.
type Status = filecopy.Status

// Transfer is one command line.
type Transfer struct {
	Sources []Location
	// Target's Devices must be single devices: the caller resolves groups.
	Target Location
	// User applies where a Location names none.
	User, Reason string
	// Recursive, Follow, Preserve and Count mean the same as in filecopy.Job.
	Recursive, Follow, Preserve, Count bool
	// Parallel bounds how many targets are served at once.
	Parallel int
}

// Observer follows a Transfer. Calls for different targets may be concurrent.
type Observer interface {
	Progress(target string, s Status)
	// Interrupted is called when a copy loses its connection and starts to wait.
	Interrupted(device string, why error)
}

// Validate refuses what can never work, without a node.
func (t Transfer) Validate() error {
	for _, l := range t.legs("") {
		if l.from.device == "" && !t.Target.Remote() {
			return fault.New(fault.Invalid, "%.200q and %.200q are both on this machine", l.copy.Sources[0], t.Target.Path).
				Try("a colon after the device's name, as in: warren cp report.pdf web-1:")
		}
		if t.Recursive && slices.Contains(t.Target.Devices, l.from.device) && slices.ContainsFunc(l.copy.Sources, l.containsTarget) {
			return fault.New(fault.Invalid, "cannot copy a folder into itself").Try("a target outside the source")
		}
		if err := l.copy.Validate(); err != nil {
			return fault.New(fault.Invalid, "%w", err)
		}
	}
	return t.refuseStreams()
}

// containsTarget compares two paths on one device as they are written.
func (l *leg) containsTarget(source string) bool {
	return (path.IsAbs(source) || l.from.user == l.to.user) && strings.HasPrefix(path.Clean(l.copy.Target)+"/", path.Clean(source)+"/")
}

// Run returns a result for each target, in order.
func (t Transfer) Run(ctx context.Context, opener client.Opener, o Observer) []Result {
	targets := t.Target.Devices
	if !t.Target.Remote() {
		targets = []string{""}
	}
	results := make([]Result, len(targets))
	var group errgroup.Group
	group.SetLimit(max(t.Parallel, 1))
	for i, device := range targets {
		group.Go(func() error {
			r := &results[i]
			r.Device = device
			legs := t.legs(device)
			taken := filecopy.Names{}
			for _, l := range legs {
				if len(legs) > 1 {
					l.copy.Earlier = taken
				}
				l.copy.Progress = func(s Status) { o.Progress(device, r.Plus(s)) }
				outcome, err := l.run(ctx, opener, o)
				r.add(l, outcome, err)
				for _, name := range outcome.Taken {
					taken[name] = true
				}
			}
			return nil
		})
	}
	_ = group.Wait() // errors are in the results
	return results
}

// legs groups the sources by where they are.
func (t Transfer) legs(target string) (legs []*leg) {
	for _, s := range t.Sources {
		var from endpoint
		if s.Remote() {
			from = endpoint{s.Devices[0], cmp.Or(s.User, t.User)}
		}
		i := slices.IndexFunc(legs, func(l *leg) bool { return l.from == from })
		if i < 0 {
			i = len(legs)
			job := filecopy.Job{Target: t.Target.Path, Recursive: t.Recursive, Follow: t.Follow, Preserve: t.Preserve, Count: t.Count, IntoFolder: len(t.Sources) > 1}
			legs = append(legs, &leg{from: from, to: endpoint{target, cmp.Or(t.Target.User, t.User)}, reason: t.Reason, copy: filecopy.Copy{Job: job}})
		}
		legs[i].copy.Sources = append(legs[i].copy.Sources, s.Path)
	}
	return legs
}
