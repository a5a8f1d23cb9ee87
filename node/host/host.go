package host

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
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

// Host holds the services of the node's core that a feature, such as jobs or monitoring, may use.
// Each feature is given the Host once, in Feature.Open.
type Host struct {
	Machine Machine

	Caller      caller.Keys        // checks the local user, and provides their signing key
	Devices     *directory.Devices // finds machines by name, tag or search
	Peers       *presence.Tracker  // knows who is online, and connects to them
	Documents   *documents.Client  // reads and writes signed settings
	Records     *records.Editor    // changes the records of machines and sites
	Controllers *controller.Links  // connections to the controllers
	// Controller is nil unless this machine is a controller.
	Controller Controller
	// Restore is nil unless this machine is a controller.
	Restore Restore

	Tunnel   Tunnel       // sockets inside the WireGuard overlay
	Router   Router       // the networks behind gateways
	Firewall Firewall     // probes the operating system's firewall
	LAN      LAN          // the members in this machine's local networks
	Outbox   fleet.Outbox // queues reports for the controllers
	Activity Activity
	// Passed delivers browsers' still encrypted connections if this machine is an ingress: a public
	// entry point that forwards them to the technician's node whose DNS name they ask for.
	Passed <-chan peertls.Passed
	// Console is nil on a node that serves no pages.
	Console Console
	// Replan recomputes this machine's plan (its desired configuration) from the features' current
	// needs, and returns once it is in force.
	Replan func() error
	// Features lists all features, for a feature that carries out what the others declare.
	Features Features
}

// Machine describes this member: its identity, its startup options, and its view of the mesh.
type Machine struct {
	ID       identity.NodeID
	Key      identity.NodeKey
	Mesh     identity.MeshID
	MeshName string
	// OwnerUID is the local user who joined this machine to the mesh, if it is privately owned.
	OwnerUID int
	Files    statedir.Files

	// Options, Version, Helper and SessionChanges are copied from node.Config.
	Options        platform.Config
	Version        string
	Helper         []string        // the command line that starts a helper process
	SessionChanges <-chan struct{} // signals logins and logouts; may be nil
	Started        time.Time
	// Proxy is the web proxy for hosts outside the mesh, or nil.
	Proxy *webproxy.Proxy

	// View is this machine's verified copy of the policy and of the trust log, which holds the
	// signed records of all machines and technicians.
	View *view.Cache
	// Plan returns the plan in force, which is this machine's desired configuration. It is empty
	// during Open.
	Plan func() plan.Plan
	// LastRestore returns what an admin has signed about the last restore of the controllers to an older
	// state, or the zero value.
	LastRestore func() audit.Resumption
	// Retention is the clock by which old data is deleted.
	Retention *steady.Clock
	Log       *slog.Logger
}

// Trust returns the whole current trust log, for verifying and authorising.
func (m *Machine) Trust() *trust.Log { return m.View.Now().Log }

// Shown returns the trust log without the customers that are hidden from this machine. Use it for
// everything that users see.
func (m *Machine) Shown() trust.Shown { return m.View.Shown(m.ID) }

// Name returns this machine's name in the mesh.
func (m *Machine) Name() string {
	d, _ := m.Trust().Device(m.ID)
	return d.Name
}

// Private reports whether this machine is privately owned (BYOD).
func (m *Machine) Private() bool {
	d, _ := m.Trust().Device(m.ID)
	return d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD
}

// Restored returns the time of LastRestore in Unix milliseconds, or 0.
func (m *Machine) Restored() int64 { return m.LastRestore().UnixMilli() }

// WithHostFiles calls f with the machine's real file system, if a service manager confines the node
// to private mounts. It is needed for every path that a user has named. It extends to the programs
// that f starts, but not to its goroutines. A file that f opens can be used anywhere.
func (m *Machine) WithHostFiles(f func() error) error {
	if m.Options.HostFiles {
		return detach.Files(f)
	}
	return f()
}

// Controller holds the services that are available only on a controller.
type Controller interface {
	// Roster returns the newest list of the machines and of the technicians who may read them.
	Roster() *fleet.Roster
	// Refresh brings that list up to date, and returns it.
	Refresh() *fleet.Roster
	// Guard applies an access rule to a handler that is served on another port.
	Guard(controller.Access, http.Handler) http.Handler
	// Unguarded returns a client that calls this controller's own routes without access checks.
	Unguarded() *http.Client
	// State returns the replicated state, which is empty until the Raft log is open.
	State() *state.State
	// Confirmed waits briefly for State to have all that was committed before the call, and reports
	// whether the leader has confirmed that.
	Confirmed(context.Context) bool
	// Documents returns the newest documents that this controller has seen, even after a restart
	// without a quorum.
	Documents() document.Set
	// Backup returns this controller's part of a backup, for recovery.Complete.
	Backup(context.Context) ([]byte, error)
}

// Restore lets a feature give a restored controller back what it has lost.
type Restore interface {
	// AwaitsMembers reports whether too few members have answered since the restore.
	AwaitsMembers() bool
	// HoldsChanges reports whether changes are held back, because their signers may have been revoked.
	HoldsChanges() bool
	// BackupHad reports whether a version of a document is known to be older than the backup.
	BackupHad(*document.Version) bool
	// BackupTime returns when the backup was made. It is zero after --discard-newer.
	BackupTime() time.Time
	// TakeBack adds lost secrets and rows to the state, as state.View.TakenBack does. It works only
	// on the leader.
	TakeBack(ctx context.Context, secrets []*document.Version, batches []*warrenv1.StoredRows) error
}

// Activity is how features report what people do on this machine.
type Activity interface {
	// Note adds an event to the audit log, and does not block.
	Note(auditqueue.Event)
	// Hold keeps the machine awake until Release is called with the same key.
	Hold(key any)
	Release(key any)
	// AnnounceReboot tells the controllers that this machine is about to reboot, so that they
	// wait for it before they alert. It and withdraw may block for a few seconds.
	AnnounceReboot() (withdraw func())
}
