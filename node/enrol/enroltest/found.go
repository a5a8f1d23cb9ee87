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

// Found founds a mesh with the given history in an empty state directory. The machine becomes the
// history's controller, and the local user uid works from it as the owner. The audit log begins
// empty.
func Found(files statedir.Files, history trusttest.History, uid int) (*trust.Log, error) {
	entries, err := history.Entries()
	if err != nil {
		return nil, err
	}

	if err := files.Dir().Create(); err != nil {
		return nil, err
	}
	if err := files.SaveNodeKey(history.Controller); err != nil {
		return nil, err
	}
	if err := files.SaveTechnician(statedir.Technician{Seed: history.Owner.Seed(), UID: uid}); err != nil {
		return nil, err
	}

	mesh := identity.MeshID(identity.HashOf(entries[0]))
	cache, err := view.Open(mesh, files.View())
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
	if err := store.Seed(store.Config{Dir: files.Dir().Raft(), Self: history.Controller.ID(), Mesh: mesh, Log: slog.New(slog.DiscardHandler)}, snapshot); err != nil {
		return nil, err
	}

	return cache.Now().Log, files.SaveMember(statedir.Member{Mesh: mesh.String(), MeshName: history.Name, Name: "hub", Role: trust.RoleController})
}
