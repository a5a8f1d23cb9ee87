package member

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/feature/snapshots/signed"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/mesh/identity/osuser"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/plan"
	"warren/node/platform"
)

const (
	// syncInterval is how often a member syncs without being nudged.
	syncInterval = 10 * time.Minute
	// syncTimeout limits a sync in the background. syncNowTimeout limits a sync that a caller waits
	// for.
	syncTimeout    = 30 * time.Second
	syncNowTimeout = 2 * time.Second
	// documentsFile is the state file with the last accepted Assignment.
	documentsFile = "documents"
)

// Member holds one machine's backup documents, and connects it to other members. The zero value is
// ready for Open.
type Member struct {
	Host host.Host
	Log  *slog.Logger
	// FillReport adds this machine's last backup attempts and the state of its stores to a report.
	// It has to be set before Run.
	FillReport func(*snapshotv1.Report)
	// PeerHandler returns the handler of the backup routes on the peer port. That handler also
	// answers this machine's calls to itself. PeerHandler has to be set before Run.
	PeerHandler func() http.Handler

	current atomic.Pointer[assignment]
	// replaceMu is held while a new assignment is compared with current and then stored.
	replaceMu sync.Mutex
	// wake makes Run sync.
	wake chan struct{}
	// selfPipe carries this machine's calls to itself.
	selfPipe *peertls.Pipe
	// callTransport carries calls to other members. bulkTransport carries repository data and
	// downloads of restic.
	callTransport, bulkTransport *http.Transport
	// downloadSlot is a semaphore that allows one download of restic at a time.
	downloadSlot chan struct{}

	// mu guards the following fields.
	mu sync.Mutex
	// tunnelRequests has one entry for each call of KeepTunnel that has not been released.
	tunnelRequests []identity.NodeID
	// fallbackFolder is a temporary folder that holds restic if the state folder's disk is full or
	// read-only. It is removed when Run ends. fallbackStat shows whether the path is still the same
	// folder.
	fallbackFolder string
	fallbackStat   fs.FileInfo
}

// assignment holds the verified documents that a controller has sent to this machine. It is
// immutable.
type assignment struct {
	*signed.Set
	// header is the controller's message without its documents.
	header   *snapshotv1.Assignment
	versions []*document.Version
	// replaced is closed when a newer assignment takes this one's place.
	replaced chan struct{}
}

// Open prepares the member, and loads the documents that it saved before the node's last stop.
func (m *Member) Open(h host.Host) {
	m.Host, m.Log = h, h.Machine.Log.With("part", "backups")
	m.wake = make(chan struct{}, 1)
	m.selfPipe = peertls.NewPipe()
	m.downloadSlot = make(chan struct{}, 1)
	m.openTransports()
	m.current.Store(&assignment{Set: &signed.Set{}, replaced: make(chan struct{})})

	var saved snapshotv1.Assignment
	if m.Load(documentsFile, &saved) {
		if next, err := m.verifyAssignment(&saved); err == nil {
			m.current.Store(next)
		} else {
			m.Log.Warn("kept backup plans were not used", "err", err)
		}
	}
}

// StatePath returns the path of a file or folder below the backup feature's state folder.
func (m *Member) StatePath(name ...string) string {
	return m.Host.Machine.Files.Dir().Fleet(append([]string{"backups"}, name...)...)
}

// Load reads a state file that Save has written, and reports whether it succeeded. It logs every
// failure except a missing file.
func (m *Member) Load(name string, into proto.Message) bool {
	raw, _, err := platform.ReadFile(m.StatePath(name))
	if err == nil {
		err = proto.Unmarshal(raw, into)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.Log.Warn("a state file of backups was not read", "err", err)
	}
	return err == nil
}

// Save writes a state file. A failure is only logged, so that a full disk does not stop backups.
func (m *Member) Save(name string, message proto.Message) {
	raw, err := proto.Marshal(message)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(m.StatePath(name)), 0o700)
	}
	if err == nil {
		err = platform.WriteFile(m.StatePath(name), raw, 0o600)
	}

	if err != nil {
		m.Log.Warn("a state file of backups was not saved", "err", err)
	}
}

// Documents returns the stores, plans and programs that this machine holds now.
func (m *Member) Documents() *signed.Set { return m.current.Load().Set }

// StoreMachines returns the machines that serve the stores in Documents.
func (m *Member) StoreMachines() (ids []identity.NodeID) {
	for _, store := range m.Documents().Stores {
		ids = append(ids, store.Member)
	}
	return ids
}

// Watch returns a channel that is closed when Documents changes.
func (m *Member) Watch() <-chan struct{} { return m.current.Load().replaced }

// Trust returns the current trust log.
func (m *Member) Trust() *trust.Log { return m.Host.Machine.Trust() }

// Self returns this machine's record in the trust log.
func (m *Member) Self() trust.Device {
	d, _ := m.Trust().Device(m.Host.Machine.ID)
	return d
}

// Wants adds to the node's plan the tunnels that backup plans and running restores need. They are
// limited tunnels, which grant the other machine no access under the policy.
func (m *Member) Wants(self *plan.Self) {
	m.mu.Lock()
	defer m.mu.Unlock()
	self.Limited = slices.Concat(self.Limited, m.tunnelRequests, m.Documents().TunnelPeers(m.Self(), m.Trust(), time.Now()))
}

// KeepTunnel keeps a limited tunnel to another machine until release is called. The tunnel comes up
// only if the other machine asks for it too.
func (m *Member) KeepTunnel(id identity.NodeID) (release func()) {
	m.mu.Lock()
	m.tunnelRequests = append(m.tunnelRequests, id)
	m.mu.Unlock()
	_ = m.Host.Replan() // the node stops if replanning fails
	return sync.OnceFunc(func() { m.releaseTunnel(id) })
}

func (m *Member) releaseTunnel(id identity.NodeID) {
	m.mu.Lock()
	i := slices.Index(m.tunnelRequests, id)
	m.tunnelRequests = slices.Delete(m.tunnelRequests, i, i+1)
	m.mu.Unlock()
	_ = m.Host.Replan() // the node stops if replanning fails
}

// Run syncs with the controllers, fetches restic, and answers this machine's calls to itself, until
// ctx ends.
func (m *Member) Run(ctx context.Context) error {
	defer m.removeFallbackFolder()
	var workers sync.WaitGroup
	defer workers.Wait()
	defer m.bulkTransport.CloseIdleConnections()

	workers.Go(func() { m.serveSelf(ctx) })
	workers.Go(func() { m.prefetchBuilds(ctx) })

	backoff := retry.Backoff{First: 2 * time.Second, Max: time.Minute}
	for ctx.Err() == nil {
		// A member without documents does not sync on a timer. nextSync then stays nil, and only a
		// wake-up ends the wait.
		var nextSync <-chan time.Time
		if len(m.current.Load().versions) > 0 {
			allAnswered := m.syncAll(ctx, syncTimeout)
			if allAnswered {
				backoff.Reset()
				nextSync = time.After(retry.Jitter(syncInterval))
			} else {
				nextSync = time.After(retry.Jitter(backoff.Next()))
			}
		}

		select {
		case <-ctx.Done():
		case <-nextSync:
		case <-m.wake:
		}
	}
	return nil
}

// SyncNow sends this machine's report to the controllers, and fetches its documents. It waits only
// briefly. If a controller does not answer in that time, Run tries again in the background.
func (m *Member) SyncNow(ctx context.Context) {
	allAnswered := false
	if m.Host.Controllers.Reachable() {
		allAnswered = m.syncAll(ctx, syncNowTimeout)
	}
	if !allAnswered {
		m.wakeRun()
	}
}

func (m *Member) wakeRun() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// syncAll syncs with all controllers at once, and reports whether every sync succeeded.
func (m *Member) syncAll(ctx context.Context, timeout time.Duration) (allAnswered bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var failed atomic.Bool
	var syncing sync.WaitGroup
	for _, id := range m.Host.Controllers.Controllers() {
		syncing.Go(func() {
			if err := m.Sync(ctx, id); err != nil {
				failed.Store(true)
				m.Log.Debug("backups were not reported", "node", id.Short(), "err", err)
			}
		})
	}
	syncing.Wait()
	return !failed.Load()
}

// Report returns this machine's current state: the digest of its documents, its last backup
// attempts, and the contents of its stores.
func (m *Member) Report() *snapshotv1.Report {
	report := &snapshotv1.Report{Held: signed.Digest(m.current.Load().versions), Made: time.Now().UnixNano()}
	m.FillReport(report)
	return report
}

// Sync sends this machine's report to one controller. It accepts the documents in the answer if
// their signatures are valid and they are not older than the current documents.
func (m *Member) Sync(ctx context.Context, id identity.NodeID) error {
	httpClient := &http.Client{Transport: m.Host.Controllers.To(id)}
	answer, err := controller.Client(httpClient, snapshotv1connect.NewStatusServiceClient).Sync(ctx, m.Report())
	if err != nil || answer.GetUnchanged() {
		return err
	}

	// The fields Controller, Restored and Seen are this machine's own records, so any values from
	// the controller are overwritten.
	answer.Controller = id.String()
	answer.Restored = m.Host.Machine.Restored()

	m.replaceMu.Lock()
	defer m.replaceMu.Unlock()
	old := m.current.Load()
	answer.Seen = old.header.GetSeen()
	if answer.GetRestored() > old.header.GetRestored() {
		answer.Seen = nil // restored controllers may have older versions
	}
	next, err := m.verifyAssignment(answer)
	if err != nil || !next.mayReplace(old, m.Trust()) {
		return err
	}

	m.Save(documentsFile, answer)
	m.current.Store(next)
	close(old.replaced)
	m.wakeRun()
	return m.Host.Replan()
}

// verifyAssignment checks the signature of each document in a message, and returns the documents as
// an assignment. To prevent rollbacks, the result's header records the highest Seen counter of
// every document that this machine has held, including documents that the message no longer has.
func (m *Member) verifyAssignment(message *snapshotv1.Assignment) (*assignment, error) {
	next := &assignment{
		header:   &snapshotv1.Assignment{Sequence: message.GetSequence(), Controller: message.GetController(), Restored: message.GetRestored(), Seen: map[string]uint64{}},
		replaced: make(chan struct{}),
	}
	maps.Copy(next.header.GetSeen(), message.GetSeen())

	for _, raw := range message.GetDocuments() {
		version, err := signed.Open(raw, m.Trust())
		if err != nil {
			return nil, err
		}
		next.versions = append(next.versions, version)
		next.header.Seen[version.Title()] = max(next.header.GetSeen()[version.Title()], version.Seen)
	}

	next.Set = signed.NewSet(slices.Values(next.versions))
	return next, nil
}

// mayReplace reports whether a differs from old and is not a rollback to older documents. A
// rollback is allowed only after the controllers were restored from a backup.
func (a *assignment) mayReplace(old *assignment, log *trust.Log) bool {
	if bytes.Equal(signed.Digest(a.versions), signed.Digest(old.versions)) {
		return false
	}
	// Restored is the time at which the controllers were last restored from a backup.
	if a.header.GetRestored() > old.header.GetRestored() {
		return true
	}

	// The old sequence number counts only while its sender is still a controller.
	oldSender, _ := identity.ParseNodeID(old.header.GetController()) // no controller has the zero ID
	if a.header.GetSequence() < old.header.GetSequence() && log.IsController(oldSender) {
		return false
	}

	// No document may be older than a version of it that this machine has already held.
	for _, version := range a.versions {
		if version.Seen < old.header.GetSeen()[version.Title()] {
			return false
		}
	}
	return true
}

// OSUser returns the name of the OS user as whom this node reads and writes files, as a policy
// would write that name.
func OSUser() string {
	if runtime.GOOS == "windows" || os.Geteuid() == 0 {
		return osuser.Root
	}
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return osuser.Root // the safe guess, since the fewest grants cover root
}

// ErrorText formats an error and its hint for a status row or a report. It returns "" for nil.
func ErrorText(err error) string {
	return strings.ToValidUTF8(strings.TrimPrefix(fault.Format(err), "warren: "), "?")
}

// These are the states of a status row, which describes one plan on one machine. The first four are
// also the outcomes of a backup, a verification or a restore. docs/backups.md explains each state.
const (
	OK         = "ok"
	Unverified = "unverified"
	Partial    = "partial"
	Failed     = "failed"
	Overdue    = "overdue"
	Never      = "never"
	Shrunk     = "shrunk"
	Slow       = "slow"
)

// HasShrunk reports whether a backup's size is less than half of an earlier backup's size.
func HasShrunk(size, earlierSize int64) bool { return size < earlierSize/2 }
