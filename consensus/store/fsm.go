package store

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"warren/consensus/command"
	"warren/consensus/state"
	"warren/consensus/trust"
)

// fsm is Raft's state machine: it applies the committed log entries to state. Raft calls Apply,
// StoreConfiguration, Snapshot and Restore from one goroutine.
type fsm struct {
	state *state.State
	disk  *disk

	// applied is the highest index that state is known to include. Raft passes only commands and
	// configurations to the fsm, so Store.Verify adds the indexes of its barriers.
	applied atomic.Uint64

	halted   chan struct{} // closed after haltErr is set
	haltOnce sync.Once
	haltErr  error
	// verified is Config.Verified: it returns a trust log whose signatures are already checked.
	verified func() *trust.Log
	// restoreErr is the error of the last Restore, which Raft discards.
	restoreErr error
	// onMembershipChange is called when the cluster's members have changed.
	onMembershipChange func()
}

func newFSM(d *disk) *fsm {
	return &fsm{state: state.New(), disk: d, halted: make(chan struct{}), onMembershipChange: func() {}}
}

// Apply implements raft.FSM, and returns a state.Result. An unknown kind of command halts the fsm.
func (m *fsm) Apply(entry *raft.Log) any {
	if err := m.haltReason(); err != nil {
		return state.Result{Err: err}
	}

	c, err := command.Decode(entry.Data)
	if errors.Is(err, command.ErrUnknownKind) {
		return state.Result{Err: m.haltAt(entry.Index, err)}
	}
	if err != nil { // a malformed command is refused, and does not halt the fsm
		m.markApplied(entry.Index)
		return state.Result{Err: fmt.Errorf("%w: %w", state.ErrInvalid, err), Revision: m.state.Revision()}
	}

	result := m.state.Apply(entry.Index, c)
	if c.Kind == command.MeshFounded && result.Err == nil {
		if err := m.bindToMesh(); err != nil {
			return state.Result{Err: m.haltAt(entry.Index, err)}
		}
	}

	m.markApplied(entry.Index)
	return result
}

// StoreConfiguration implements raft.ConfigurationStore.
func (m *fsm) StoreConfiguration(index uint64, _ raft.Configuration) {
	m.markApplied(index)
	m.onMembershipChange()
}

// Snapshot implements raft.FSM. It fails if the fsm has halted, so that the command that caused
// the halt stays in the log.
func (m *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := m.haltReason(); err != nil {
		return nil, err
	}
	return snapshot{m.state.Snapshot()}, nil
}

// Restore implements raft.FSM.
func (m *fsm) Restore(source io.ReadCloser) error {
	m.restoreErr = m.loadSnapshot(source)
	return m.restoreErr
}

func (m *fsm) loadSnapshot(source io.Reader) error {
	raw, err := io.ReadAll(io.LimitReader(source, state.MaxSnapshot+1))
	if err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}

	// Skip the signatures that this machine has already checked in its own trust log.
	var known *trust.Log
	if m.verified != nil {
		known = m.verified()
	}
	if err := m.state.UnmarshalBeside(known, raw); err != nil {
		return err
	}
	return m.bindToMesh()
}

// bindToMesh ties the state directory to the state's mesh. It fails if the directory belongs to
// another mesh.
func (m *fsm) bindToMesh() error {
	log := m.state.Log()
	if log == nil {
		return nil
	}
	id := log.Mesh()
	return m.disk.storeOrMatch(keyMesh, id[:], "mesh "+id.String()[:8])
}

// markApplied records that state includes all entries up to index.
func (m *fsm) markApplied(index uint64) {
	for {
		seen := m.applied.Load()
		if seen >= index || m.applied.CompareAndSwap(seen, index) {
			return
		}
	}
}

// haltAt stops the fsm permanently at a log index, and returns the error of the first halt.
func (m *fsm) haltAt(index uint64, err error) error {
	m.haltOnce.Do(func() {
		m.haltErr = fmt.Errorf("%w at log index %d: %w", ErrHalted, index, err)
		close(m.halted)
	})
	return m.haltErr
}

// haltReason returns why the fsm has halted, or nil if it has not.
func (m *fsm) haltReason() error {
	select {
	case <-m.halted:
		return m.haltErr
	default:
		return nil
	}
}

// snapshot writes one view of the state.
type snapshot struct{ view state.View }

// Persist implements raft.FSMSnapshot.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	raw, err := s.view.Marshal()
	if err == nil {
		_, err = sink.Write(raw)
	}
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (snapshot) Release() {}
