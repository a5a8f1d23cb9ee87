package host

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/internal/steady"
	"warren/internal/webproxy"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/peertls"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/presence"
	"warren/node/records"
	"warren/node/statedir"
	"warren/node/view"
	"warren/session/detach"
)

// Host is what a feature may use of the kernel.
type Host struct {
	Machine Machine

	Caller      caller.Keys
	Devices     *directory.Devices
	Peers       *presence.Tracker
	Documents   *documents.Client
	Records     *records.Editor
	Controllers *controller.Links
	// Controller is nil but on controllers.
	Controller Controller

	Tunnel   Tunnel
	Router   Router
	Firewall Firewall
	Outbox   fleet.Outbox
	Activity Activity
	// Passed delivers browsers' connections where this machine is an ingress.
	Passed <-chan peertls.Passed
	// Console is nil on a node that serves no pages.
	Console Console
	// Replan returns when a plan with what features want now is in force.
	Replan func() error
	// Features are all of them, for one that carries out what others declare.
	Features Features
}

// Machine is this member: who it is, how it was started, and what it knows.
type Machine struct {
	ID       identity.NodeID
	Key      identity.NodeKey
	Mesh     identity.MeshID
	MeshName string
	// OwnerUID is the local user who has joined a private machine.
	OwnerUID int
	Files    statedir.Files

	// Options, Version, Helper and SessionChanges are those of node.Config.
	Options        platform.Config
	Version        string
	Helper         []string
	SessionChanges <-chan struct{}
	Started        time.Time
	// Proxy is the web proxy for hosts outside the mesh; nil is none.
	Proxy *webproxy.Proxy

	View *view.Cache
	// Plan is the one in force. It is empty during Open.
	Plan func() plan.Plan
	// Restored is when an admin last had the controllers go on from an older state, in Unix
	// milliseconds; 0 is never.
	Restored func() int64
	// Retention is the clock by which old data is deleted.
	Retention *steady.Clock
	Log       *slog.Logger
}

// Trust is the whole trust log in force, for verifying and authorising.
func (m *Machine) Trust() *trust.Log { return m.View.Now().Log }

// Shown is Trust without the customers that are hidden here, for all that people get to see.
func (m *Machine) Shown() trust.Shown { return m.View.Shown(m.ID) }

// Name is what this machine is called in the mesh.
func (m *Machine) Name() string {
	d, _ := m.Trust().Device(m.ID)
	return d.Name
}

// Private tells that this machine is a person's own.
func (m *Machine) Private() bool {
	d, _ := m.Trust().Device(m.ID)
	return d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD
}

// WithHostFiles calls f in the host's view of the files, where a service manager confines the node.
// Every path that a person has named needs it. The view extends to the programs that f starts, but
// not to its goroutines. A file that f opens can be used anywhere.
func (m *Machine) WithHostFiles(f func() error) error {
	if m.Options.HostFiles {
		return detach.Files(f)
	}
	return f()
}

// Controller is this machine as a controller.
type Controller interface {
	// Roster is the newest one, and Refresh brings it up to date first.
	Roster() *fleet.Roster
	Refresh() *fleet.Roster
	// Guard applies an access rule to a handler that is served on another port.
	Guard(controller.Access, http.Handler) http.Handler
	// Unguarded asks this controller's own routes without access checks.
	Unguarded() *http.Client
	// State is the replicated state; an empty one until the log is open.
	State() *state.State
	// Documents are the newest that it has seen, also where it has restarted without a quorum.
	Documents() document.Set
	// Backup is this controller's part of a backup, for recovery.Complete.
	Backup(context.Context) ([]byte, error)
}

// Activity is told of what people do on this machine.
type Activity interface {
	// Note adds to the audit log, and does not block.
	Note(auditqueue.Event)
	// Hold keeps the machine awake until Release is called with the same key.
	Hold(key any)
	Release(key any)
	// AnnounceReboot tells the controllers that this machine is about to reboot, so that they
	// wait for it before they alert. It and withdraw may block for a few seconds.
	AnnounceReboot() (withdraw func())
}
