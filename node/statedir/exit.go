package statedir

import (
	"errors"
	"io/fs"

	"warren/node/platform"
)

// chosenExit is the stored choice of the exit through which this machine reaches the internet.
type chosenExit struct {
	Name string `json:"name"`
	// Node ties the choice to this node key, so that it does not carry over to the next mesh. An
	// older version does not delete this file when it leaves a mesh.
	Node string `json:"node"`
}

func (f Files) exitPath() string { return f.dir.Path("exit") }

// Exit returns the name of the exit that this machine uses, or "" if it uses none.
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
