package store

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"warren/internal/disk"
)

// These files record which samples have been copied from peers or forwarded to remote storage.
// Losing a file only causes extra traffic, unless samples have been deleted because a primary
// storage has them; see saveProgress.
const (
	fillFile    = "filled.json"
	forwardFile = "forwarded.json"
)

// loadState reads a JSON state file. It returns the zero value if the file is missing or
// unreadable.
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

func (s *Store) writeStateOrWarn(name string, state any) {
	if err := s.writeState(name, state, disk.NoSync); err != nil {
		s.cfg.Log.Warn("progress was not saved", "err", err)
	}
}
