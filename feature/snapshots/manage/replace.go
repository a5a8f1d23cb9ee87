package manage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/fleet/job"
	"warren/mesh/identity"
	"warren/node/host"
)

// replacementItems lists the documents that are affected when successor replaces the machine old:
// the stores that have its backups or run on it, and the plans that name it.
func (s Service) replacementItems(ctx context.Context, old trust.Device, successor identity.NodeID) (items []host.Item, _ error) {
	// Without a store there are no backups, so nothing is affected.
	if stores, err := s.Host.Documents.List(ctx, document.BackupStore); err != nil || len(stores) == 0 {
		return nil, err
	}
	if err := s.syncWithAnyController(ctx); err != nil {
		return nil, err
	}
	list, err := s.allRows(ctx)
	if err != nil {
		return nil, err
	}

	for _, store := range s.Documents().Stores {
		if next := withHeir(store, list, old.ID, successor); next != nil {
			items = append(items, s.itemToSign(store.Version, next, "keeps the old machine's backups for the new one"))
		}
		if store.Member == old.ID {
			note := fmt.Sprintf("is on the old machine; move it with warren snapshots stores set %s --on NODE", store.GetName())
			items = append(items, host.Item{Shown: &customerv1.OffboardingItem{Kind: document.BackupStore, Name: store.GetName(), Note: note}})
		}
	}

	for _, plan := range s.Documents().Plans {
		next := proto.CloneOf(plan.Plan)
		next.Scope = job.ReplaceInScope(plan.GetScope(), old.ID, successor)
		if !proto.Equal(next, plan.Plan) {
			items = append(items, s.itemToSign(plan.Version, next, "is signed anew as yours: "+planDetail(next)))
		}
	}
	return items, nil
}

// syncWithAnyController fetches the newest documents from the first controller that answers. Unlike
// SyncNow it returns an error, for callers that must not continue with outdated documents.
func (s Service) syncWithAnyController(ctx context.Context) (err error) {
	for _, id := range s.Host.Controllers.Controllers() {
		callCtx, cancel := context.WithTimeout(ctx, answerTimeout)
		err = s.Sync(callCtx, id)
		cancel()
		if err == nil {
			break
		}
	}
	return err
}

// withHeir returns a copy of a store's document in which heir inherits the backups of old,
// including those that old has itself inherited. It drops the inheritances whose backups are known
// to be gone. It returns nil if heir would inherit nothing new.
func withHeir(store signed.Store, list *snapshotv1.ListResponse, old, heir identity.NodeID) *snapshotv1.Store {
	hasReported := list.GetStores()[store.GetName()].GetState() == member.OK
	// hasRow holds the NodeIDs of the machines that have a row in this store.
	hasRow := map[string]bool{}
	for _, row := range list.GetRows() {
		if row.GetStore() == store.GetName() {
			hasRow[row.GetNode()] = true
		}
	}

	// Add an inheritance for the old machine. Then drop those of machines without a row, but only
	// if the store works, since its rows may otherwise be missing.
	next := proto.CloneOf(store.Store)
	isFromOld := func(inheritance *snapshotv1.Inheritance) bool { return bytes.Equal(inheritance.GetOld(), old[:]) }
	if !slices.ContainsFunc(next.GetInheritances(), isFromOld) {
		next.Inheritances = append(next.Inheritances, &snapshotv1.Inheritance{Old: old[:]})
	}
	next.Inheritances = slices.DeleteFunc(next.GetInheritances(), func(inheritance *snapshotv1.Inheritance) bool {
		return hasReported && !hasRow[hex.EncodeToString(inheritance.GetOld())]
	})

	// Pass on the old machine's own backups, and those that it had inherited.
	changed := false
	for _, inheritance := range next.GetInheritances() {
		goesToHeir := isFromOld(inheritance) || bytes.Equal(inheritance.GetHeir(), old[:])
		if goesToHeir && !bytes.Equal(inheritance.GetHeir(), heir[:]) {
			inheritance.Heir = heir[:]
			changed = true
		}
	}
	if !changed {
		return nil
	}
	return next
}

// itemToSign returns an item that signs a document again with a new body. A document that has
// stopped because its author is no longer an admin is only listed, since signing would start it
// again.
func (s Service) itemToSign(v *document.Version, body proto.Message, note string) host.Item {
	shown := &customerv1.OffboardingItem{Kind: v.Kind, Name: v.Name, Id: fmt.Sprintf("%s.%s.%d", v.Kind, v.Name, v.Revision), Note: note}
	if signed.CheckAuthor(v, s.Trust(), time.Now()) != nil {
		shown.Note = fmt.Sprintf("has stopped; repeat this after warren technicians remove %s --take-over", v.Author)
		return host.Item{Shown: shown}
	}

	return host.Item{Shown: shown, End: func(ctx context.Context) error {
		raw, err := proto.Marshal(body)
		if err != nil {
			return err
		}
		defer s.SyncNow(ctx)
		return s.Host.Documents.SignAnew(ctx, &fleetv1.DocumentVersion{Kind: v.Kind, Name: v.Name, Revision: v.Revision, Body: raw})
	}}
}

// markHeirs sets each row's Heir from the signed store documents, overwriting any value that a
// controller has sent. It leaves Heir empty unless the caller is an admin, because only admins may
// read the backups of revoked machines.
func (s Service) markHeirs(ctx context.Context, rows []*snapshotv1.Row) {
	_, adminErr := s.Host.Caller.WhoAdmin(ctx)
	for _, row := range rows {
		row.Heir = ""
		store, _ := s.Documents().Store(row.GetStore())
		if heir, ok := store.HeirOf(row.GetRepository(), s.Trust()); ok && adminErr == nil {
			row.Heir = heir.ID.String()
		}
	}
}

// ownerOf returns the NodeID of the machine to which a row's backups belong: the heir if there is
// one, or else the machine that made them.
func ownerOf(row *snapshotv1.Row) string { return cmp.Or(row.GetHeir(), row.GetNode()) }

// earlierMachineNote tells the user how to get the newest backups of an earlier machine: one that
// this machine has replaced, or that had the same name. The note matters because a reinstalled
// machine may have been backed up while it was still empty.
//
// chosen may be nil. The result is "" if there are no such backups.
func earlierMachineNote(rows []*snapshotv1.Row, chosen *snapshotv1.Row) string {
	var newest *snapshotv1.Row
	for _, row := range rows {
		isInherited := row.GetHeir() != "" && row.GetNode() != chosen.GetNode() && row.GetLastBackup() < chosen.GetLastBackup()
		if (isInherited || row.GetNamesake()) && row.GetLastBackup() > newest.GetLastBackup() {
			newest = row
		}
	}

	switch {
	case newest == nil:
		return ""
	case newest.GetNamesake():
		return fmt.Sprintf("name %.8s instead of %s to get the backups of an earlier machine with that name (the last is of %s)",
			newest.GetNode(), newest.GetDevice(), formatTime(newest.GetLastBackup()))
	}
	return fmt.Sprintf("for the backups of the machine that it has replaced, name %.8s instead, or give --at %s", newest.GetNode(), formatTime(newest.GetLastBackup()))
}

func formatTime(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339) }
