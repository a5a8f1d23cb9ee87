//go:build linux

package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/command"
	"warren/consensus/policy"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/consensus/trust/trusttest"
	"warren/feature/desk/ticket"
	"warren/mesh/identity"
	"warren/node/enrol"
)

const (
	decadeDays     = 3653
	decadeMachines = 1000
	decadeReplaced = 10 * decadeMachines / 4
	decadeTickets  = 60_000
	sessionsADay   = 100
	oneDay         = 24 * time.Hour

	hourlyJob = "job 3fa85f64 (work 9c56cc51b374): script clean-temporary-files"
)

// decade is a mesh that lives through ten years. It keeps its first error.
type decade struct {
	trusttest.History
	state *state.State
	now   time.Time
	// joined counts the Machines that have joined. The last decadeMachines of them are members.
	joined int
	chains map[identity.NodeID]audit.Chain
	err    error
}

// simulateDecade applies the commands of ten years, with jobs and sessions on so many of the last days.
func simulateDecade(ctx context.Context, notedDays int) (*decade, error) {
	d := &decade{now: time.Now().Add(-decadeDays*oneDay - time.Hour), chains: map[identity.NodeID]audit.Chain{}}
	d.History = trusttest.New("decade", decadeMachines+decadeReplaced, policy.Default(enrol.Owner), d.now)
	founding := d.History
	founding.Machines = d.Machines[:decadeMachines]
	entries, err := founding.Entries()
	if err != nil {
		return nil, err
	}
	d.joined = decadeMachines
	d.state, d.err = replay(entries, d.Policy)

	for day := 1; day <= decadeDays && d.err == nil && ctx.Err() == nil; day++ {
		d.now = d.now.Add(oneDay)
		for d.joined < decadeMachines+day*decadeReplaced/decadeDays {
			d.replaceOldest()
		}
		d.renewRecords()
		if day > decadeDays-notedDays {
			d.noteWork(day)
		}
		d.apply(&warrenv1.AuditShortened{}, nil)
		if day%365 == 0 {
			say("after %d years the state has %d MB", day/365, d.state.Snapshot().Size()/1e6)
		}
	}
	return d, errors.Join(d.err, ctx.Err())
}

func (d *decade) members() []identity.NodeKey { return d.Machines[d.joined-decadeMachines : d.joined] }

// apply orders a command, unless making it has failed with signErr.
func (d *decade) apply(body proto.Message, signErr error) {
	if d.err != nil {
		return
	}
	c, err := command.New(body)
	d.err = errors.Join(signErr, err)
	if d.err == nil {
		d.err = d.state.Apply(d.state.Revision()+1, c.At(d.now)).Err
	}
}

func (d *decade) appendEntry(body any, key ed25519.PrivateKey, bodyErr error) {
	entry, err := trust.SignEntry(d.state.Log().Draft(d.now, body), key)
	d.apply(&warrenv1.EntriesAppended{Entries: []*warrenv1.Statement{entry}}, errors.Join(bodyErr, err))
}

func (d *decade) replaceOldest() {
	old := d.members()[0].ID()
	revocation, err := trust.SignRevocation(d.state.Log().Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_NODE, old[:], "retired", d.now, d.Owner)
	d.apply(&warrenv1.Revoked{Revocation: revocation}, err)

	key := d.Machines[d.joined]
	address, err := d.state.Log().FreeIPv4(key.ID())
	d.appendEntry(&warrenv1.DeviceRecord{
		Key: key.Public(), Name: fmt.Sprint("m-", d.joined), Roles: []string{trust.RoleDevice}, Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED,
		Ipv4: address.AsSlice(), NotBefore: d.now.Unix(), NotAfter: d.now.Add(trust.ManagedLifetime).Unix(),
	}, d.Owner, err)
	d.joined++
}

func (d *decade) renewRecords() {
	log := d.state.Log()
	for _, key := range d.members() {
		if device, _ := log.Device(key.ID()); !d.now.Before(device.RenewAt()) {
			statement, err := device.SignStillHere(log.Mesh(), d.now, key)
			d.appendEntry(&warrenv1.Renewal{Statement: statement}, d.Controller.Signer(), err)
		}
	}
}

// noteWork has each machine note what its runner and its sessions would on one day.
func (d *decade) noteWork(day int) {
	const opened, ended = warrenv1.NoteKind_NOTE_KIND_OPENED, warrenv1.NoteKind_NOTE_KIND_ENDED
	const reason = "T-7K3M9Q the printer does not print"
	workingDay := d.now.Weekday() != time.Saturday && d.now.Weekday() != time.Sunday
	count := audit.RepeatsCause(24, d.now.Add(-oneDay), "done", hourlyJob)

	for i, key := range d.members() {
		if _, hasRun := d.chains[key.ID()]; !hasRun {
			d.note(key, false, &warrenv1.Note{Kind: opened, Verb: "run", Cause: hourlyJob}, &warrenv1.Note{Kind: ended, Verb: "run", Cause: "done"})
		}
		d.note(key, true, &warrenv1.Note{Kind: warrenv1.NoteKind_NOTE_KIND_NOTED, Verb: "run", Cause: count})
		if workingDay && (i+day)%(decadeMachines/sessionsADay) == 0 {
			d.note(key, false, &warrenv1.Note{Kind: opened, Verb: "shell", Reason: reason}, &warrenv1.Note{Kind: ended, Verb: "shell", Reason: reason})
		}
	}
}

// note completes, signs and orders the notes of one session.
func (d *decade) note(key identity.NodeKey, routine bool, notes ...*warrenv1.Note) {
	var session [16]byte
	_, _ = rand.Read(session[:]) // never fails
	session = audit.MarkSession(session, notes[0].GetVerb(), routine)
	mesh := d.state.Log().Mesh()
	from := d.Controller.ID()
	technician, _ := d.Owner.Public().(ed25519.PublicKey)

	for _, n := range notes {
		chain := d.chains[key.ID()]
		proto.Merge(n, &warrenv1.Note{
			Mesh: mesh[:], Chain: 1 << 40, Sequence: chain.Sequence + 1, Session: session[:], Technician: technician, From: from[:],
			OsUser: "root", Time: d.now.UnixMilli(),
		})
		if chain.Sequence > 0 {
			n.Previous = chain.Head[:]
		}
		statement, err := audit.SignNote(n, key)
		d.apply(&warrenv1.AuditNoted{Notes: []*warrenv1.Statement{statement}}, err)
		d.chains[key.ID()] = audit.Chain{Sequence: n.GetSequence(), Head: identity.HashOf(statement)}
	}
}

// writeTickets stores closed tickets of about 3 kB, spread over the ten years.
func (d *decade) writeTickets(dir string) error {
	say("writing %d tickets", decadeTickets)
	store, err := ticket.OpenStore(dir)
	for i := 0; i < decadeTickets && err == nil; i++ {
		err = d.writeTicket(store, d.Now.Add(decadeDays*oneDay/decadeTickets*time.Duration(i)))
	}
	return err
}

func (d *decade) writeTicket(store *ticket.Store, opened time.Time) error {
	text := strings.Repeat("The printer does not print. ", 16)
	events := []*deskv1.TicketEvent{
		{Kind: ticket.Opened, Title: "The printer", Text: text}, {Kind: ticket.Note, Text: text}, {Kind: ticket.Answer, Text: text}, {Kind: ticket.Closed},
	}

	var records []ticket.Record
	for i, e := range events {
		e.Author = enrol.Owner
		e.Ticket = events[0].GetTicket()
		e.Time = opened.Add(time.Duration(i) * time.Minute).UnixMilli()
		statement, err := ticket.Sign(e, d.state.Log().Mesh(), d.Owner)
		if err != nil {
			return err
		}
		record, err := ticket.Decode(&deskv1.TicketRecord{Event: statement, Received: e.GetTime()})
		if err != nil {
			return err
		}
		records = append(records, record)
	}
	return store.Add(records...)
}
