package host

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/job"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/plan"
	"warren/node/presence"
	"warren/session"
)

// Feature is all that one capability adds to a node. It serves one node, and every
// field may be left out.
type Feature struct {
	// Open takes what the feature needs from the Host. It starts nothing.
	Open func(Host)
	// Parts are what it runs. An error ends the node.
	Parts func() ([]Part, error)

	// Local answers programs and pages on this machine, Peer answers members inside the
	// overlay, and Controller answers them where this machine is a controller.
	Local      func(Local) []Route
	Peer       func() []Route
	Controller func() []controller.Route
	// Lanes carry what machines report to the controllers.
	Lanes []controller.Lane
	// Actions are built-in work for jobs. It is also called in a job's helper process,
	// where Open is not.
	Actions func() []job.Action
	// Sessions are the kinds of session that it serves on this machine, and as a gateway
	// on adopted hosts.
	Sessions func() (own, onHosts []session.Kind)
	// Helper is main where the feature has started this program anew; else ours is
	// false. actions are those of all features.
	Helper func(args []string, actions func() []job.Action) (code int, ours bool)
	// Documents has the kinds of document that DocumentService leaves to this feature.
	Documents map[string]DocumentKind
	// Offboarding is its part when a customer or a technician leaves.
	Offboarding Offboarding
	// Examine adds checks to warren doctor, within five seconds.
	Examine func(context.Context) []*warrenv1.Finding
	// Relaying reports whether it passes on packets that each leave garbage. A busy node then
	// collects that sooner.
	Relaying func() bool

	// The kernel asks one feature each for the following.

	// Wants adds to what this machine asks of its plan.
	Wants func(*plan.Self)
	// LastSeen is when a machine last reported to this controller; zero is never.
	LastSeen func(node string) time.Time
	// Chassis is the one that a machine has reported to this controller; empty for none.
	Chassis func(node string) string
	// Agentless gives, on a controller, the devices without an agent that go with the members
	// of a roster. It is called for every question, and gives the same pointer until they change.
	Agentless func(*fleet.Roster) *fleet.Agentless
	// Download opens a published package on a controller, as landing.NewDownloads describes.
	Download func(sum string) (fs.File, error)
	Gateways Gateways
	Opener   Opener

	// localAPI is set only in the Feature of a LocalAPI.
	localAPI *LocalAPI
}

// DocumentKind answers DocumentService for a kind that has one document, which cannot be read or
// written as it is. The functions act for the local caller, and are called after Open.
type DocumentKind struct {
	// Get returns the version in force.
	Get func(context.Context) (*fleetv1.DocumentVersion, error)
	// Put checks and signs a text.
	Put    func(ctx context.Context, text []byte, ifRevision *uint64, dryRun bool) (*fleetv1.PutDocumentResponse, error)
	Delete func(context.Context) (*fleetv1.DocumentVersion, error)
}

// Features are those of one node, in the order in which a new plan reaches them.
type Features []Feature

// Actions are those of all features.
func (all Features) Actions() (out []job.Action) {
	for _, f := range all {
		if f.Actions != nil {
			out = append(out, f.Actions()...)
		}
	}
	return out
}

// Lanes are those of all features.
func (all Features) Lanes() (out []controller.Lane) {
	for _, f := range all {
		out = append(out, f.Lanes...)
	}
	return out
}

// Sessions are the kinds of all features.
func (all Features) Sessions() (own, onHosts []session.Kind) {
	for _, f := range all {
		if f.Sessions != nil {
			here, there := f.Sessions()
			own = append(own, here...)
			onHosts = append(onHosts, there...)
		}
	}
	return own, onHosts
}

// Examine runs the checks of all features.
func (all Features) Examine(ctx context.Context) (out []*warrenv1.Finding) {
	for _, f := range all {
		if f.Examine != nil {
			out = append(out, f.Examine(ctx)...)
		}
	}
	return out
}

// Relaying reports whether any feature is relaying packets.
func (all Features) Relaying() bool {
	return slices.ContainsFunc(all, func(f Feature) bool { return f.Relaying != nil && f.Relaying() })
}

// DocumentKind finds the feature's functions for a kind of document.
func (all Features) DocumentKind(kind string) (_ DocumentKind, ok bool) {
	for _, f := range all {
		if k, ok := f.Documents[kind]; ok {
			return k, true
		}
	}
	return DocumentKind{}, false
}

// Gateways is nil where no feature has them.
func (all Features) Gateways() Gateways {
	for _, f := range all {
		if f.Gateways != nil {
			return f.Gateways
		}
	}
	return nil
}

// Agentless is nil where no feature has such devices.
func (all Features) Agentless() func(*fleet.Roster) *fleet.Agentless {
	for _, f := range all {
		if f.Agentless != nil {
			return f.Agentless
		}
	}
	return nil
}

// Download opens a published package.
func (all Features) Download(sum string) (fs.File, error) {
	for _, f := range all {
		if f.Download != nil {
			return f.Download(sum)
		}
	}
	return nil, errors.ErrUnsupported
}

// Opener is nil where no feature opens sessions.
func (all Features) Opener() Opener {
	for _, f := range all {
		if f.Opener != nil {
			return f.Opener
		}
	}
	return nil
}

// RunHelper is main for what a feature or the service manager has started this program
// anew for; else ours is false. Call it first.
func (all Features) RunHelper(args []string) (code int, ours bool) {
	for _, f := range all {
		if f.Helper == nil {
			continue
		}
		if code, ours := f.Helper(args, all.Actions); ours {
			return code, true
		}
	}
	return 0, false
}

// Gateways reach what runs no node: stock WireGuard clients and adopted hosts.
type Gateways interface {
	// AskAbout asks the gateways of some clients how those are.
	AskAbout(ctx context.Context, clients []trust.Device) presence.ClientReports
	// PingClient returns when the client has answered, or ctx ends.
	PingClient(ctx context.Context, d trust.Device) (presence.Path, error)
	// PingHost sends up to count replies.
	PingHost(ctx context.Context, h *directory.Host, count uint32, send func(*warrenv1.PingResponse) error) error
}
