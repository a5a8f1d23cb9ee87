package store

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"warren/internal/disk"
)

// These files say what need not be sent again. Losing one costs only traffic, until
// samples have been left to a primary storage; see saveMarks.
const (
	fillFile    = "filled.json"
	forwardFile = "forwarded.json"
)

func loadState[T any](s *Store, name string) T {
	var state, none T
	b, err := os.ReadFile(filepath.Join(s.cfg.Dir, name))
	if err == nil {
		err = json.Unmarshal(b, &state)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.cfg.Log.Warn("progress was not read", "err", err)
		return none
	}
	return state
}

func (s *Store) writeState(name string, state any, sync disk.Sync) error {
	b, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return disk.Replace(filepath.Join(s.cfg.Dir, name), b, 0o600, sync)
}

func (s *Store) saveState(name string, state any) {
	if err := s.writeState(name, state, disk.NoSync); err != nil {
		s.cfg.Log.Warn("progress was not saved", "err", err)
	}
}
