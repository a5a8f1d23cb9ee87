package statedir

import (
	"encoding/json"
	"time"

	"warren/node/platform"
)

// Sharing is whether the owner of a private machine lets it report its inventory.
type Sharing struct {
	On   bool      `json:"on"`
	Time time.Time `json:"time"`
	// Node ties the answer to this node key, so that it does not carry over to the next mesh. An
	// older version does not delete this file when it leaves a mesh.
	Node string `json:"node"`
}

func (f Files) sharingPath() string { return f.dir.Path("sharing") }

// Sharing reads the owner's answer. A damaged file counts as no answer, because its previous
// generation may hold a consent that was withdrawn.
func (f Files) Sharing() (s Sharing, answered bool) {
	data, recovered, err := platform.ReadFile(f.sharingPath())
	if err != nil || recovered || json.Unmarshal(data, &s) != nil {
		return Sharing{}, false
	}
	if key, err := f.NodeKey(); err != nil || key.ID().String() != s.Node {
		return Sharing{}, false
	}
	return s, true
}

// SaveSharing stores the owner's answer.
func (f Files) SaveSharing(on bool, now time.Time) error {
	key, err := f.NodeKey()
	if err != nil {
		return err
	}

	err = f.writeJSON(f.sharingPath(), Sharing{On: on, Time: now, Node: key.ID().String()})
	if err != nil && !on {
		_ = platform.Remove(f.sharingPath()) // ends the consent on a full disk too
	}
	return err
}
