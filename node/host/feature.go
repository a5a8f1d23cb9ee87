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
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/plan"
	"warren/node/presence"
	"warren/node/problem"
	"warren/node/records"
	"warren/session"
)

// Feature declares everything that one capability, such as jobs or monitoring, adds to a node. The
// node's core imports no feature, and knows each only by these hooks. It calls Local at startup,
// Open once the machine is a member of a mesh, and then Parts, Peer and Controller. A Feature value
// serves a single node, and every field is optional.
type Feature struct {
	// Open takes the core's services that the feature needs from the Host. It starts nothing.
	Open func(Host)
	// Parts returns the components that the node runs for the feature. An error stops the node.
	Parts func() ([]Part, error)

	// These return the feature's HTTP routes. Local serves programs and web pages on this machine,
	// Peer serves members inside the overlay, and Controller serves members if this machine is a
	// controller.
	Local      func(Local) []Route
	Peer       func() []Route
	Controller func() []controller.Route
	// Lanes are the kinds of reports that machines send to the controllers.
	Lanes []controller.Lane
	// Actions returns the built-in actions that jobs can run. It is also called in a job's helper
	// process, in which Open is not called.
	Actions func() []job.Action
	// Sessions returns the kinds of session that the feature serves on this machine, and the kinds
	// that it serves as a gateway on adopted hosts (devices in its LAN that do not run warren).
	Sessions func() (own, onHosts []session.Kind)
	// Helper acts as main if the feature has started this binary as a helper process. Otherwise it
	// returns false for ours. actions returns the actions of all features.
	Helper func(args []string, actions func() []job.Action) (code int, ours bool)
	// Documents has the kinds of signed settings that this feature reads and writes itself, in
	// place of the generic DocumentService.
	Documents map[string]DocumentKind
	// Offboarding is what the feature does when a customer or a technician leaves.
	Offboarding Offboarding
	// Renaming lists what the feature has that refers to a site or a machine which the local caller is
	// about to rename. It changes nothing.
	Renaming Renaming
	// RenamingUnfiltered is called on a controller for a manager's rename of a machine. It lists the
	// dependents whoever may see them, and none of them is followed.
	RenamingUnfiltered Renaming
	// Problems returns what only the local caller may be told of in a status, unlike a part's problems,
	// which every local user sees. It may ask a controller, for about two seconds.
	Problems func(context.Context) []problem.Problem
	// Examine adds checks to warren doctor. It must return within five seconds.
	Examine func(context.Context) []*warrenv1.Finding
	// Relaying reports whether the feature is forwarding packets, each of which leaves garbage. A
	// busy node then runs the garbage collector sooner.
	Relaying func() bool

	// The core takes each of the following fields from a single feature.

	// Wants adds to the inputs from which this machine's plan, its desired configuration, is
	// computed.
	Wants func(*plan.Self)
	// LastSeen returns when a machine last reported to this controller, or zero if it never has.
	LastSeen func(node string) time.Time
	// Chassis returns the chassis type that a machine has reported to this controller, or "".
	Chassis func(node string) string
	// BackupStores returns the machines that are stores for backups, as far as this machine's own copy
	// of the documents says. An admin's machine has all of them.
	BackupStores func() []identity.NodeID
	// ControllerBackup returns a sentence about where the backups of the controllers are, or "" if this
	// machine knows of none, and their problems. It may ask a controller, for about a second.
	ControllerBackup func(context.Context) (whereabouts string, _ []problem.Problem)
	// Agentless returns the polled devices, such as switches, that a controller adds to its roster
	// (its list of machines). It is called for every request, and returns the same pointer until
	// the devices change.
	Agentless func(*fleet.Roster) *fleet.Agentless
	// Download opens a published installer package on a controller, by its SHA-256. sum is
	// untrusted.
	Download func(sum string) (fs.File, error)
	// Gateways lets the core list and ping the devices behind gateways.
	Gateways Gateways
	// Opener opens shell and desktop sessions for the web console.
	Opener Opener

	// localAPI is an in-process client that the core connects to the node's local services. Only
	// LocalAPI.Feature sets it.
	localAPI *LocalAPI
}

// Renaming lists the dependents of a rename.
type Renaming func(context.Context, records.Rename) ([]records.Dependent, error)

// DocumentKind implements DocumentService for a kind that has a single document, which cannot be
// read or written verbatim. The functions act for the local caller, and are called after Open.
type DocumentKind struct {
	// Get returns the version in force.
	Get func(context.Context) (*fleetv1.DocumentVersion, error)
	// Put checks and signs a text.
	Put    func(ctx context.Context, text []byte, ifRevision *uint64, dryRun bool) (*fleetv1.PutDocumentResponse, error)
	Delete func(context.Context) (*fleetv1.DocumentVersion, error)
}

// Features lists a node's features, in the order in which a new plan is applied to them.
type Features []Feature

// Actions returns the actions of all features.
func (all Features) Actions() (out []job.Action) {
	for _, f := range all {
		if f.Actions != nil {
			out = append(out, f.Actions()...)
		}
	}
	return out
}

// BackupStores returns the stores that any feature knows.
func (all Features) BackupStores() (out []identity.NodeID) {
	for _, f := range all {
		if f.BackupStores != nil {
			out = append(out, f.BackupStores()...)
		}
	}
	return out
}

// ControllerBackup calls the first such function that a feature provides.
func (all Features) ControllerBackup(ctx context.Context) (whereabouts string, _ []problem.Problem) {
	for _, f := range all {
		if f.ControllerBackup != nil {
			return f.ControllerBackup(ctx)
		}
	}
	return "", nil
}

// Lanes returns the lanes of all features.
func (all Features) Lanes() (out []controller.Lane) {
	for _, f := range all {
		out = append(out, f.Lanes...)
	}
	return out
}

// Sessions returns the session kinds of all features.
func (all Features) Sessions() (own, onHosts []session.Kind) {
	for _, f := range all {
		if f.Sessions != nil {
			featureOwn, featureOnHosts := f.Sessions()
			own = append(own, featureOwn...)
			onHosts = append(onHosts, featureOnHosts...)
		}
	}
	return own, onHosts
}

// Renaming returns the dependents of a rename in all features.
func (all Features) Renaming(ctx context.Context, r records.Rename) ([]records.Dependent, error) {
	return all.dependents(ctx, r, func(f Feature) Renaming { return f.Renaming })
}

// RenamingUnfiltered returns the dependents of a rename that all features know on a controller.
func (all Features) RenamingUnfiltered(ctx context.Context, r records.Rename) ([]records.Dependent, error) {
	return all.dependents(ctx, r, func(f Feature) Renaming { return f.RenamingUnfiltered })
}

func (all Features) dependents(ctx context.Context, r records.Rename, hookOf func(Feature) Renaming) (out []records.Dependent, _ error) {
	for _, f := range all {
		list := hookOf(f)
		if list == nil {
			continue
		}
		dependents, err := list(ctx, r)
		if err != nil {
			return nil, err
		}
		out = append(out, dependents...)
	}
	return out, nil
}

// Problems returns the problems that all features have for the local caller.
func (all Features) Problems(ctx context.Context) (out []problem.Problem) {
	for _, f := range all {
		if f.Problems != nil {
			out = append(out, f.Problems(ctx)...)
		}
	}
	return out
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

// Gateways returns the first Gateways that a feature provides, or nil.
func (all Features) Gateways() Gateways {
	for _, f := range all {
		if f.Gateways != nil {
			return f.Gateways
		}
	}
	return nil
}

// Agentless returns the first Agentless function that a feature provides, or nil.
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

// Opener returns the first Opener that a feature provides, or nil.
func (all Features) Opener() Opener {
	for _, f := range all {
		if f.Opener != nil {
			return f.Opener
		}
	}
	return nil
}

// RunHelper acts as main if a feature or the service manager has started this binary as a helper
// process. Otherwise it returns false for ours. Call it first.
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

// Gateways reaches the devices that run no node: stock WireGuard clients and adopted hosts.
type Gateways interface {
	// AskAbout asks the clients' gateways for the clients' status.
	AskAbout(ctx context.Context, clients []trust.Device) presence.ClientReports
	// PingClient returns when the client has answered, or ctx ends.
	PingClient(ctx context.Context, d trust.Device) (presence.Path, error)
	// PingHost pings a host, and passes up to count replies to send.
	PingHost(ctx context.Context, h *directory.Host, count uint32, send func(*warrenv1.PingResponse) error) error
}
