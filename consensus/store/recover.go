package store

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"warren/consensus/state"
	"warren/mesh/identity"
)

// ErrNothing means that the directory has no Raft state to recover.
var ErrNothing = errors.New("the folder holds no log")

// ErrFilled means that the directory already has Raft state.
var ErrFilled = errors.New("the folder holds a log already")

// Recover makes this controller the only voter of its cluster, for when a majority is permanently
// lost. It applies the whole log, including uncommitted entries, and returns the resulting state.
// No other controller with a copy of the log may run again, or there would be two clusters. The
// directory must not be in use.
func Recover(cfg Config) (*state.State, error) {
	s, closeStore, err := openOffline(cfg)
	if err != nil {
		return nil, err
	}
	defer closeStore()

	if hasState, err := raft.HasExistingState(s.disk, s.disk, s.snaps); err != nil || !hasState {
		return nil, errors.Join(err, fmt.Errorf("%s: %w", cfg.Dir, ErrNothing))
	}

	err = raft.RecoverCluster(s.raftConfig(newHCLogger(s.log)), s.fsm, s.disk, s.disk, s.snaps, addressEncoder(cfg.Self), singleVoterConfig(cfg.Self))
	if err := errors.Join(err, s.fsm.haltReason(), s.fsm.restoreErr); err != nil {
		return nil, fmt.Errorf("recover the log in %s: %w", cfg.Dir, err)
	}
	return s.State(), nil
}

// Seed puts a snapshot into an empty folder, with this controller as the only
// voter. The snapshot is verified as a whole before anything is written.
func Seed(cfg Config, snapshot []byte) error {
	checked := state.New()
	if err := checked.Unmarshal(snapshot); err != nil {
		return err
	}
	if log := checked.Log(); log == nil || log.Mesh() != cfg.Mesh {
		return fmt.Errorf("seed %s: %w", cfg.Dir, ErrForeign)
	}

	s, closeStore, err := openOffline(cfg)
	if err != nil {
		return err
	}
	defer closeStore()

	if hasState, err := raft.HasExistingState(s.disk, s.disk, s.snaps); err != nil || hasState {
		return errors.Join(err, fmt.Errorf("%s: %w", cfg.Dir, ErrFilled))
	}

	const term = 1
	// Later elections count from here.
	if err := s.disk.SetUint64([]byte("CurrentTerm"), term); err != nil {
		return fmt.Errorf("seed %s: %w", cfg.Dir, err)
	}

	const configurationIndex = 1
	index := max(checked.Revision(), 1)
	sink, err := s.snaps.Create(raft.SnapshotVersionMax, index, term, singleVoterConfig(cfg.Self), configurationIndex, addressEncoder(cfg.Self))
	if err != nil {
		return fmt.Errorf("seed %s: %w", cfg.Dir, err)
	}
	if _, err := sink.Write(snapshot); err != nil {
		return errors.Join(fmt.Errorf("seed %s: %w", cfg.Dir, err), sink.Cancel())
	}
	return sink.Close()
}

// openOffline opens the store without a network, and also returns a function that closes it.
func openOffline(cfg Config) (*Store, func(), error) {
	cfg.Transport = offlineLayer{}
	s, err := Open(cfg)
	if err != nil {
		return nil, nil, err
	}
	return s, func() { _ = s.Close() }, nil
}

func singleVoterConfig(self identity.NodeID) raft.Configuration {
	id := self.String()
	return raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(id), Address: raft.ServerAddress(id)}}}
}

// addressEncoder returns a transport that Raft uses only to encode addresses.
func addressEncoder(self identity.NodeID) raft.Transport {
	_, t := raft.NewInmemTransport(raft.ServerAddress(self.String()))
	return t
}

// offlineLayer is a StreamLayer that makes no connections.
type offlineLayer struct{}

func (offlineLayer) Accept() (net.Conn, error)                     { return nil, net.ErrClosed }
func (offlineLayer) Close() error                                  { return nil }
func (offlineLayer) Addr() net.Addr                                { return addr("") }
func (offlineLayer) Dial(Address, time.Duration) (net.Conn, error) { return nil, net.ErrClosed }
