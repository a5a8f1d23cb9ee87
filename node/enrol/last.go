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

// Last is what a machine is the last of in its mesh: gone with the machine's
// keys, and for good.
type Last struct {
	// Controller says that no other controller votes. Spare is one that could.
	Controller bool
	Spare      string
	// Admin is the only admin, who works from the machine; empty else.
	Admin string
}

// LastOf tells it of the machine of h, from what is stored there. A machine of
// which nothing can be read is the last of nothing.
func LastOf(h statedir.Files) Last {
	now, self, ok := stored(h)
	if !ok || self.Revoked {
		return Last{}
	}
	var out Last
	if now.Log.IsController(self.ID) {
		others := slices.DeleteFunc(now.Log.Controllers(), func(id identity.NodeID) bool { return id == self.ID })
		votes := func(id identity.NodeID) bool { return slices.Contains(now.Voters, id) }
		out.Controller = !slices.ContainsFunc(others, votes)
		if len(others) > 0 {
			spare, _ := now.Log.Device(others[0])
			out.Spare = spare.Name
		}
	}
	admins := slices.DeleteFunc(now.Log.Technicians(), func(t trust.Technician) bool {
		return !t.Admin || t.Revoked || !t.NotAfter.IsZero() && time.Now().After(t.NotAfter)
	})
	if len(admins) == 1 && admins[0].Node == self.ID {
		out.Admin = admins[0].Name
	}
	return out
}

// NameOf is what the machine of h is called in its mesh, as far as is known there;
// empty where it is in none.
func NameOf(h statedir.Files) string {
	if _, self, ok := stored(h); ok {
		return self.Name
	}
	m, _ := h.Member()
	return m.Name
}

// HasExpired tells that the membership of the machine of h has expired, as far as is known there.
func HasExpired(h statedir.Files) bool {
	_, self, _ := stored(h)
	return self.Expired(time.Now())
}

// Joined is the reason that Free gives where the machine is in the link's own mesh.
const Joined = "joined"

// Free refuses a link on a machine that is a member already: it is meant for
// another one. A machine that waits for its approval may ask again.
func Free(h statedir.Files, link invite.Link) error {
	m, err := h.Member()
	if err != nil || m.Pending != nil {
		return nil // joining says what is wrong with the folder
	}
	name := m.Name
	hint := "warren join there"
	if _, self, ok := stored(h); ok {
		if self.Gone() {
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

// stored is the picture of the mesh that h keeps, and its own machine there.
func stored(h statedir.Files) (now view.Now, self trust.Device, ok bool) {
	_, key, cache, ok := openStored(h)
	if !ok {
		return now, self, false
	}
	now = cache.Now()
	self, ok = now.Log.Device(key.ID())
	return now, self, ok
}

// openStored reads a member's folder. ok is false unless that has a trust log.
func openStored(h statedir.Files) (m statedir.Member, key identity.NodeKey, cache *view.Cache, ok bool) {
	m, memberErr := h.Member()
	mesh, meshErr := m.MeshID()
	key, keyErr := h.NodeKey()
	if cmp.Or(memberErr, meshErr, keyErr) != nil {
		return m, key, nil, false
	}
	cache, err := view.Open(mesh, h.View())
	return m, key, cache, err == nil && cache.Now().Log != nil
}
