//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/bench/simdevice"
	"warren/consensus/command"
	"warren/consensus/policy"
	"warren/consensus/state"
	"warren/consensus/store"
	"warren/consensus/trust/trusttest"
	"warren/mesh/identity"
	"warren/node/enrol"
	"warren/node/platform"
	"warren/node/statedir"
	"warren/node/view"
)

// foundAYearAgo fills the folder of the first controller as a restore from a backup would, with a log
// in which so many simulated devices have renewed their records twelve times.
func (m *mesh) foundAYearAgo(hub *node, veterans int) error {
	h := trusttest.New("scale", veterans, policy.Default(enrol.Owner), time.Now().Add(-time.Hour))
	h.Renewals = 12
	h.Record = func(i int, r *warrenv1.DeviceRecord) { r.Site = fmt.Sprint("simulated-", i-i%linkUses) }
	entries, err := h.Entries()
	if err != nil {
		return err
	}
	s, err := replay(entries, h.Policy)
	if err != nil {
		return err
	}
	for i, key := range h.Machines {
		if err := saveKey(simdevice.Files(m.simulatedDir(), fmt.Sprint("m-", i)), key); err != nil {
			return err
		}
	}
	m.veterans = veterans
	return seed(hub, h, s)
}

// seed fills the folder of the first controller with a state and the keys of its history.
func seed(hub *node, h trusttest.History, s *state.State) error {
	snapshot, err := s.Marshal()
	if err != nil {
		return err
	}
	files := statedir.At(platform.Dir(hub.dir))
	id := s.Log().Mesh()
	if err := saveKey(files, h.Controller); err != nil {
		return err
	}
	cache, err := view.Open(id, files.View())
	if err != nil {
		return err
	}
	return errors.Join(
		store.Seed(store.Config{Dir: files.Dir().Raft(), Self: h.Controller.ID(), Mesh: id}, snapshot),
		cache.Adopt(s.Log(), h.Policy, s.Revision(), view.Standing{}),
		files.SaveTechnician(statedir.Technician{Seed: h.Owner.Seed(), UID: os.Getuid()}),
		files.SaveMember(statedir.Member{Mesh: id.String(), MeshName: h.Name, Name: hub.name, Role: "controller"}))
}

func saveKey(files statedir.Files, key identity.NodeKey) error {
	if err := files.Dir().Create(); err != nil {
		return err
	}
	return files.SaveNodeKey(key)
}

// replay applies a log as a controller did when each entry was new.
func replay(entries []*warrenv1.Statement, policy []byte) (*state.State, error) {
	const founding = 4 // the genesis, the first controller's two records, and the policy
	s := state.New()
	apply := func(body proto.Message, first *warrenv1.Statement) error {
		var e warrenv1.Entry
		c, err := command.New(body)
		if err := errors.Join(err, proto.Unmarshal(first.GetPayload(), &e)); err != nil {
			return err
		}
		c.Time = time.UnixMilli(e.GetTime())
		return s.Apply(s.Revision()+1, c).Err
	}
	err := apply(&warrenv1.MeshFounded{Entries: entries[:founding], Policy: policy, Format: command.Newest}, entries[0])
	for one := range slices.Chunk(entries[founding:], 1) {
		if err != nil {
			break
		}
		err = apply(&warrenv1.EntriesAppended{Entries: one}, one[0])
	}
	return s, err
}
