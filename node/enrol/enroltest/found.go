package enroltest

import (
	"log/slog"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/state"
	"warren/consensus/store"
	"warren/consensus/trust"
	"warren/consensus/trust/trusttest"
	"warren/mesh/identity"
	"warren/node/statedir"
	"warren/node/view"
)

// Found makes the empty folder h that of the history's controller, from which the local user
// uid works as the owner. The audit log begins empty.
func Found(h statedir.Files, history trusttest.History, uid int) (*trust.Log, error) {
	entries, err := history.Entries()
	if err != nil {
		return nil, err
	}
	if err := h.Dir().Create(); err != nil {
		return nil, err
	}
	if err := h.SaveNodeKey(history.Controller); err != nil {
		return nil, err
	}
	if err := h.SaveTechnician(statedir.Technician{Seed: history.Owner.Seed(), UID: uid}); err != nil {
		return nil, err
	}
	mesh := identity.MeshID(identity.HashOf(entries[0]))
	cache, err := view.Open(mesh, h.View())
	if err != nil {
		return nil, err
	}
	if _, err := cache.Merge(&warrenv1.View{Entries: entries, Policy: history.Policy}); err != nil {
		return nil, err
	}
	snapshot, err := proto.Marshal(&warrenv1.Snapshot{Format: state.Format, Revision: 1, Commands: command.Newest, Entries: entries, Policy: history.Policy})
	if err != nil {
		return nil, err
	}
	if err := store.Seed(store.Config{Dir: h.Dir().Raft(), Self: history.Controller.ID(), Mesh: mesh, Log: slog.New(slog.DiscardHandler)}, snapshot); err != nil {
		return nil, err
	}
	return cache.Now().Log, h.SaveMember(statedir.Member{Mesh: mesh.String(), MeshName: history.Name, Name: "hub", Role: trust.RoleController})
}
