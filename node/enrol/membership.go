package enrol

import (
	"cmp"
	"slices"
	"time"

	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/problem"
	"warren/node/statedir"
	"warren/node/view"
)

// These functions tell commands such as warren join and warren leave about this machine's
// membership. They read the state directory, and so work while no node is running.

// Last lists the roles of which a machine is the last holder in its mesh. The mesh loses them
// permanently if that machine's keys are deleted.
type Last struct {
	// Controller is true if the machine is a controller, and no other controller votes in Raft.
	Controller bool
	// Spare names another controller that could vote, if there is one.
	Spare string
	// Admin names the mesh's only admin if they work from the machine, and is empty otherwise.
	Admin string
}

// LastOf returns the roles that only this machine holds, according to its state directory. It
// returns the zero Last if the directory cannot be read.
func LastOf(files statedir.Files) Last {
	snapshot, self, ok := readStoredView(files)
	if !ok || self.Revoked {
		return Last{}
	}

	var out Last
	if snapshot.Log.IsController(self.ID) {
		others := slices.DeleteFunc(snapshot.Log.Controllers(), func(id identity.NodeID) bool { return id == self.ID })
		votes := func(id identity.NodeID) bool { return slices.Contains(snapshot.Voters, id) }
		out.Controller = !slices.ContainsFunc(others, votes)
		if len(others) > 0 {
			spare, _ := snapshot.Log.Device(others[0])
			out.Spare = spare.Name
		}
	}

	admins := slices.DeleteFunc(snapshot.Log.Technicians(), func(t trust.Technician) bool {
		hasEnded := !t.NotAfter.IsZero() && time.Now().After(t.NotAfter)
		return !t.Admin || t.Revoked || hasEnded
	})
	if len(admins) == 1 && admins[0].Node == self.ID {
		out.Admin = admins[0].Name
	}
	return out
}

// NameOf returns this machine's name in its mesh according to its state directory, or "" if it is
// in no mesh.
func NameOf(files statedir.Files) string {
	if _, self, ok := readStoredView(files); ok {
		return self.Name
	}
	m, _ := files.Member()
	return m.Name
}

// HasExpired reports whether this machine's membership has expired, according to its state
// directory.
func HasExpired(files statedir.Files) bool {
	_, self, _ := readStoredView(files)
	return self.Expired(time.Now())
}

// Joined is the reason of the error from Free if the machine is already in the link's own mesh.
const Joined = "joined"

// Free checks that this machine is free to use an invite link. It fails if the machine is already a
// member, since the link is then meant for another machine. A machine that is waiting for approval
// may ask again.
func Free(files statedir.Files, link invite.Link) error {
	m, err := files.Member()
	if err != nil || m.Pending != nil {
		return nil // joining reports any problem with the directory
	}

	name := m.Name
	hint := "warren join there"
	if _, self, ok := readStoredView(files); ok {
		if self.Gone() { // revoked or removed
			return fault.New(fault.Conflict, "this machine was revoked, and still has its old keys of mesh %q", m.MeshName).
				Try("warren leave, then join again with the same link")
		}
		name = self.Name
		if self.Expired(time.Now()) {
			hint = problem.RenewHint(name)
		}
	}

	out := fault.New(fault.Conflict, "this machine is already in mesh %q, as %s; the link is for another machine", m.MeshName, name)
	if link.Mesh.String() != m.Mesh {
		return out.Try("warren join there, or warren leave first to move this machine to the other mesh")
	}
	return out.Because(Joined).Try("%s", hint)
}

// readStoredView returns the stored snapshot of the mesh's state, and this machine's record in it.
func readStoredView(files statedir.Files) (snapshot view.Now, self trust.Device, ok bool) {
	_, key, cache, ok := openStored(files)
	if !ok {
		return snapshot, self, false
	}

	snapshot = cache.Now()
	self, ok = snapshot.Log.Device(key.ID())
	return snapshot, self, ok
}

// openStored reads a member's state directory. ok is false unless the directory has a trust log.
func openStored(files statedir.Files) (m statedir.Member, key identity.NodeKey, cache *view.Cache, ok bool) {
	m, memberErr := files.Member()
	mesh, meshErr := m.MeshID()
	key, keyErr := files.NodeKey()
	if cmp.Or(memberErr, meshErr, keyErr) != nil {
		return m, key, nil, false
	}

	cache, err := view.Open(mesh, files.View())
	return m, key, cache, err == nil && cache.Now().Log != nil
}
