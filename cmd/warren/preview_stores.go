package main

import (
	"cmp"
	"context"
	"slices"

	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type movedStoreJSON struct {
	Store string `json:"store"`
	// Backups names the machines whose backups the store has, each with its customer in brackets.
	Backups []string `json:"backups"`
}

// previewMovedStores says and returns the stores that would take backups along to another customer.
func (a *app) previewMovedStores(ctx context.Context, c *client.Local, effect *warrenv1.RecordEffect) (moved []movedStoreJSON) {
	newCustomers := map[string]string{}
	for _, record := range effect.GetRecords() {
		for _, field := range record.GetFields() {
			if field.GetField() == "customer" && field.GetAfter() != "" {
				newCustomers[record.GetId()] = field.GetAfter()
			}
		}
	}
	if len(newCustomers) == 0 {
		return nil
	}

	settings, _ := backupSettings(ctx, c) // it fails only for those who cannot move a machine either
	for _, store := range settings.GetStores() {
		customer := newCustomers[store.GetNode()]
		if customer == "" {
			continue
		}
		list, err := c.Snapshots.List(ctx, &snapshotv1.ListRequest{Retired: true})
		if err != nil {
			a.say("warning: it is not known whose backups store %s takes along: %s", store.GetName(), printable(fault.Of(err).Message))
		}
		if backups := foreignBackups(list, store.GetName(), customer); len(backups) > 0 {
			moved = append(moved, movedStoreJSON{Store: store.GetName(), Backups: backups})
			a.say("warning: store %s has backups of %s, and their passwords. On a machine of customer %s they stop, and warren does not restore them. Move the store first: %s snapshots stores set %[1]s --on NODE",
				store.GetName(), some(backups, 0), printable(customer), a.self())
		}
	}
	return moved
}

// foreignBackups names the machines whose backups in a store are not a customer's.
func foreignBackups(list *snapshotv1.ListResponse, store, customer string) (names []string) {
	for _, row := range list.GetRows() {
		mayHaveBackups := row.GetStore() == store && (row.GetLastBackup() != 0 || row.GetUnreported())
		if mayHaveBackups && row.GetCustomer() != client.CustomerCode(customer) {
			names = append(names, row.GetDevice()+" ("+cmp.Or(row.GetCustomer(), "no customer")+")")
		}
	}
	return slices.Compact(names)
}
