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

// Status is the progress of a copy.
type Status = filecopy.Status

// Transfer holds the operands and flags of one `warren cp` command.
type Transfer struct {
	Sources []Location
	// Target must list only single devices. The caller resolves groups first.
	Target Location
	// User is the OS user for each Location that names none.
	User, Reason string
	// Recursive, Follow, Preserve and Count mean the same as in filecopy.Job.
	Recursive, Follow, Preserve, Count bool
	// Parallel limits how many targets are copied to at once.
	Parallel int
}

// Observer is told about the progress of a Transfer. Calls for different targets may be concurrent.
type Observer interface {
	Progress(target string, s Status)
	// Interrupted is called when a copy loses its connection and starts to wait.
	Interrupted(device string, reason error)
}

// Validate returns an error if the transfer can never work. It needs no node.
func (t Transfer) Validate() error {
	for _, l := range t.legsTo("") {
		if l.from.device == "" && !t.Target.IsRemote() {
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

// containsTarget reports whether the leg's target lies inside source, assuming that both are on the
// same device. It compares the paths only as text.
func (l *leg) containsTarget(source string) bool {
	// A relative path starts at the user's home folder, so it is comparable only if both ends have
	// the same user.
	return (path.IsAbs(source) || l.from.user == l.to.user) && strings.HasPrefix(path.Clean(l.copy.Target)+"/", path.Clean(source)+"/")
}

// Run copies the sources to every target, and returns one result for each target, in order.
func (t Transfer) Run(ctx context.Context, opener client.Opener, observer Observer) []Result {
	targets := t.Target.Devices
	if !t.Target.IsRemote() {
		targets = []string{""}
	}

	results := make([]Result, len(targets))
	var group errgroup.Group
	group.SetLimit(max(t.Parallel, 1))
	for i, device := range targets {
		group.Go(func() error {
			r := &results[i]
			r.Device = device

			legs := t.legsTo(device)
			// copiedNames keeps a leg from overwriting the files of earlier legs.
			copiedNames := filecopy.Names{}
			for _, l := range legs {
				if len(legs) > 1 {
					l.copy.Earlier = copiedNames
				}
				l.copy.Progress = func(s Status) { observer.Progress(device, r.Plus(s)) }
				outcome, err := l.run(ctx, opener, observer)
				r.addLeg(l, outcome, err)
				for _, name := range outcome.Taken {
					copiedNames[name] = true
				}
			}
			return nil
		})
	}

	_ = group.Wait() // errors are in the results
	return results
}

// legsTo groups the sources by their endpoint, and returns one leg from each endpoint to the target
// device.
func (t Transfer) legsTo(target string) (legs []*leg) {
	for _, s := range t.Sources {
		var from endpoint
		if s.IsRemote() {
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
