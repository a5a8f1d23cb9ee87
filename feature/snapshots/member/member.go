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
	// syncEvery is how often a member asks without being nudged, and publishWait how long a
	// person's command waits for a controller that does not answer.
	syncEvery, publishWait = 10 * time.Minute, 2 * time.Second
	syncTime               = 30 * time.Second
	documentsFile          = "documents"
)

// Member is one machine's share in backups. The zero value is ready for Open.
type Member struct {
	Host host.Host
	Log  *slog.Logger
	// Fill adds how things stand here to a report. Routes answers the peer port, and this machine
	// itself. Both are set before Run.
	Fill   func(*snapshotv1.Report)
	Routes func() http.Handler

	held        atomic.Pointer[held]
	wake        chan struct{}
	inside      *peertls.Pipe
	calls, bulk *http.Transport
	fetching    chan struct{}

	taking sync.Mutex // of a new assignment
	mu     sync.Mutex
	guests []identity.NodeID
}

// held is immutable.
type held struct {
	*signed.Set
	from     *snapshotv1.Assignment // without its documents
	versions []*document.Version
	// replaced is closed when another takes its place.
	replaced chan struct{}
}

// Open reads what this machine held before.
func (m *Member) Open(h host.Host) {
	m.Host, m.Log = h, h.Machine.Log.With("part", "backups")
	m.wake = make(chan struct{}, 1)
	m.inside = peertls.NewPipe()
	m.fetching = make(chan struct{}, 1)
	m.openWays()
	m.held.Store(&held{Set: &signed.Set{}, replaced: make(chan struct{})})
	var kept snapshotv1.Assignment
	if m.Load(documentsFile, &kept) {
		if next, err := m.verify(&kept); err == nil {
			m.held.Store(next)
		} else {
			m.Log.Warn("kept backup plans were not used", "err", err)
		}
	}
}

// Path is a place in the state folder for backups.
func (m *Member) Path(name ...string) string {
	return m.Host.Machine.Files.Dir().Fleet(append([]string{"backups"}, name...)...)
}

// Load reads a file that Save has written, and tells whether it could.
func (m *Member) Load(name string, into proto.Message) bool {
	raw, _, err := platform.ReadFile(m.Path(name))
	if err == nil {
		err = proto.Unmarshal(raw, into)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.Log.Warn("a state file of backups was not read", "err", err)
	}
	return err == nil
}

// Save writes a state file. A failure is logged, since backups go on from memory on a full disk.
func (m *Member) Save(name string, message proto.Message) {
	raw, err := proto.Marshal(message)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(m.Path(name)), 0o700)
	}
	if err == nil {
		err = platform.WriteFile(m.Path(name), raw, 0o600)
	}
	if err != nil {
		m.Log.Warn("a state file of backups was not saved", "err", err)
	}
}

// Set is what this machine holds now.
func (m *Member) Set() *signed.Set { return m.held.Load().Set }

// Watch is closed when Set changes.
func (m *Member) Watch() <-chan struct{} { return m.held.Load().replaced }

// Trust is the trust log in force.
func (m *Member) Trust() *trust.Log { return m.Host.Machine.Trust() }

// Self is this machine's record.
func (m *Member) Self() trust.Device {
	d, _ := m.Trust().Device(m.Host.Machine.ID)
	return d
}

// Wants asks for tunnels to the machines that plans and restores connect with this one.
func (m *Member) Wants(self *plan.Self) {
	m.mu.Lock()
	defer m.mu.Unlock()
	self.Limited = slices.Concat(self.Limited, m.guests, m.Set().Partners(m.Self(), m.Trust(), time.Now()))
}

// Meet keeps a limited tunnel to another machine until leave is called. That machine has to ask too.
func (m *Member) Meet(id identity.NodeID) (leave func()) {
	change := func(edit func()) {
		m.mu.Lock()
		edit()
		m.mu.Unlock()
		_ = m.Host.Replan() // a plan that fails ends the node
	}
	change(func() { m.guests = append(m.guests, id) })
	return sync.OnceFunc(func() {
		change(func() {
			i := slices.Index(m.guests, id)
			m.guests = slices.Delete(m.guests, i, i+1)
		})
	})
}

// Run keeps documents, reports and restic current, and answers this machine itself.
func (m *Member) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	defer m.bulk.CloseIdleConnections()
	running.Go(func() { m.serveSelf(ctx) })
	running.Go(func() { m.prefetch(ctx) })
	backoff := retry.Backoff{First: 2 * time.Second, Max: time.Minute}
	for ctx.Err() == nil {
		var again <-chan time.Time
		switch {
		case len(m.held.Load().versions) == 0:
		case m.syncAll(ctx, syncTime):
			backoff.Reset()
			again = time.After(retry.Jitter(syncEvery))
		default:
			again = time.After(retry.Jitter(backoff.Next()))
		}
		select {
		case <-ctx.Done():
		case <-again:
		case <-m.wake:
		}
	}
	return nil
}

// Publish exchanges the report and the documents with the controllers. It waits briefly, and
// leaves those that have not answered to Run.
func (m *Member) Publish(ctx context.Context) {
	if !m.Host.Controllers.Reachable() || !m.syncAll(ctx, publishWait) {
		m.nudge()
	}
}

func (m *Member) nudge() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *Member) syncAll(ctx context.Context, limit time.Duration) (all bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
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

// Report is how things stand here.
func (m *Member) Report() *snapshotv1.Report {
	r := &snapshotv1.Report{Held: signed.Digest(m.held.Load().versions), Made: time.Now().UnixNano()}
	m.Fill(r)
	return r
}

// Sync gives one controller the report, and takes its documents.
func (m *Member) Sync(ctx context.Context, id identity.NodeID) error {
	way := &http.Client{Transport: m.Host.Controllers.To(id)}
	a, err := controller.Client(way, snapshotv1connect.NewStatusServiceClient).Sync(ctx, m.Report())
	if err != nil || a.GetUnchanged() {
		return err
	}
	a.Controller, a.Restored = id.String(), m.Host.Machine.Restored()
	m.taking.Lock()
	defer m.taking.Unlock()
	old := m.held.Load()
	a.Seen = nil
	if a.GetRestored() <= old.from.GetRestored() {
		a.Seen = old.from.GetSeen()
	}
	next, err := m.verify(a)
	if err != nil || !next.follows(old, m.Trust()) {
		return err
	}
	m.Save(documentsFile, a)
	m.held.Store(next)
	close(old.replaced)
	m.nudge()
	return m.Host.Replan()
}

func (m *Member) verify(a *snapshotv1.Assignment) (*held, error) {
	next := &held{
		from:     &snapshotv1.Assignment{Sequence: a.GetSequence(), Controller: a.GetController(), Restored: a.GetRestored(), Seen: map[string]uint64{}},
		replaced: make(chan struct{}),
	}
	maps.Copy(next.from.GetSeen(), a.GetSeen())
	for _, raw := range a.GetDocuments() {
		v, err := signed.Open(raw, m.Trust())
		if err != nil {
			return nil, err
		}
		next.versions = append(next.versions, v)
		next.from.Seen[v.Title()] = max(next.from.GetSeen()[v.Title()], v.Seen)
	}
	next.Set = signed.Read(slices.Values(next.versions))
	return next, nil
}

// follows tells whether h may replace old: it differs, and does not go back in time. Only a
// restore of the controllers does that rightly.
func (h *held) follows(old *held, log *trust.Log) bool {
	if bytes.Equal(signed.Digest(h.versions), signed.Digest(old.versions)) {
		return false
	}
	if h.from.GetRestored() > old.from.GetRestored() {
		return true
	}
	sender, _ := identity.ParseNodeID(old.from.GetController()) // no controller has the zero ID
	return (h.from.GetSequence() >= old.from.GetSequence() || !log.IsController(sender)) &&
		!slices.ContainsFunc(h.versions, func(v *document.Version) bool { return v.Seen < old.from.GetSeen()[v.Title()] })
}

// User is the OS user as whom this node reads and writes files, as a policy names it.
func User() string {
	if runtime.GOOS == "windows" || os.Geteuid() == 0 {
		return osuser.Root
	}
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return osuser.Root // which fewer grants cover than any other
}

// Reason is an error with its hint, as rows and reports carry it.
func Reason(err error) string {
	return strings.ToValidUTF8(strings.TrimPrefix(fault.Format(err), "warren: "), "?")
}

// The states of a row, and of a piece of work that has ended.
const (
	OK         = "ok"
	Unverified = "unverified"
	Partial    = "partial"
	Failed     = "failed"
	Overdue    = "overdue"
	Never      = "never"
)
