package statedir

import (
	"errors"
	"io/fs"

	"warren/node/platform"
)

type chosenExit struct {
	Name string `json:"name"`
	// Node keeps the choice out of the next mesh: an older version's leave does not
	// know this file.
	Node string `json:"node"`
}

func (f Files) exitPath() string { return f.dir.Path("exit") }

// Exit is the name of the exit that this machine uses; empty is none.
func (f Files) Exit() (string, error) {
	var chosen chosenExit
	switch err := f.readJSON(f.exitPath(), &chosen); {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err != nil:
		return "", err
	}
	key, err := f.NodeKey()
	if err != nil || key.ID().String() != chosen.Node {
		return "", err
	}
	return chosen.Name, nil
}

// SaveExit stores the choice. Choosing none works on a full disk too.
func (f Files) SaveExit(name string) error {
	if name == "" {
		return platform.Remove(f.exitPath())
	}
	key, err := f.NodeKey()
	if err != nil {
		return err
	}
	return f.writeJSON(f.exitPath(), chosenExit{name, key.ID().String()})
}
