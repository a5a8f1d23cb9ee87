package store

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"warren/internal/disk"
)

// These files say what need not be sent again. Losing one costs only traffic.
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

func (s *Store) saveState(name string, state any) {
	path := filepath.Join(s.cfg.Dir, name)
	b, err := json.Marshal(state)
	if err == nil {
		err = disk.Replace(path, b, 0o600, disk.NoSync)
	}
	if err != nil {
		s.cfg.Log.Warn("progress was not saved", "err", err)
	}
}
