package store

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/shelf"
	"warren/internal/disk"
	"warren/node/fault"
	"warren/node/recovery"
)

const (
	ledgerFile, passwordFile = "ledger.json", "password.age"
	// passwordsFolder is in the state folder, and has a folder for each store.
	passwordsFolder = "passwords"
	maxLedger       = 32 << 20
	// blockSize is the least that a file counts for, so that empty ones cannot use up a disk.
	blockSize = 4 << 10
)

var errLedger = errors.New("its ledger is damaged")

// repository is what a store remembers of one machine's.
type repository struct {
	name string
	// editing is held while the ledger or the password changes.
	editing sync.Mutex
	// sealedTo are the keys to which this process has last sealed the password.
	sealedTo []ed25519.PublicKey

	// The following are guarded by Stores.mu.
	holdings []*snapshotv1.Holding
	// interrupt ends the verification that is running; it is nil if none is.
	interrupt context.CancelCauseFunc
	putOff    time.Time
	// requests are being answered, perhaps for sessions that have ended.
	requests int
}

// place is a repository in its store.
type place struct {
	*Stores
	store *store
	*repository
}

func (s *Stores) place(st *store, name string) place {
	s.mu.Lock()
	defer s.mu.Unlock()
	if st.repositories[name] == nil {
		st.repositories[name] = &repository{name: name}
	}
	return place{s, st, st.repositories[name]}
}

func (p place) file(name string) string { return p.name + "/" + name }

// edit reads the ledger, saves it after change unless that is nil, and renews the holdings.
func (p place) edit(ctx context.Context, change func(*snapshotv1.Ledger)) (*snapshotv1.Ledger, error) {
	p.editing.Lock()
	defer p.editing.Unlock()
	l := &snapshotv1.Ledger{}
	raw, err := shelf.Read(ctx, p.store.shelf, p.file(ledgerFile), maxLedger)
	switch {
	case errors.Is(err, fs.ErrNotExist) && change == nil && p.vanished(ctx):
		err := fault.New(fault.NotFound, "the machine's backups have disappeared from store %q", p.store.GetName()).
			Try("put the folder %s back, or begin anew with warren snapshots take", p.name)
		p.hold([]*snapshotv1.Holding{{Repository: p.name, Verification: &snapshotv1.Verification{Error: member.Reason(err)}, Vanished: true}})
		return l, nil
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, p.store.unusable(err)
	case protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(raw, l) != nil:
		err := fault.New(fault.Conflict, "repository %s in store %q cannot be used: %w", p.name, p.store.GetName(), errLedger).
			Try("move its %s away; plain restic still restores the older backups", ledgerFile)
		p.hold([]*snapshotv1.Holding{{Repository: p.name, Verification: &snapshotv1.Verification{Error: member.Reason(err), Damaged: true}}})
		return nil, err
	}
	var unsaved error
	if change != nil {
		change(l)
		if raw, unsaved = (protojson.MarshalOptions{Multiline: true}).Marshal(l); unsaved == nil {
			unsaved = shelf.Write(ctx, p.store.shelf, p.file(ledgerFile), raw)
		}
	}
	used, err := p.used(ctx)
	if err = errors.Join(unsaved, err); err != nil {
		return nil, p.store.unusable(err)
	}
	p.hold(holdings(p.name, l, used))
	return l, nil
}

// vanished tells that a repository is gone, although this machine has its password and so has had it.
func (p place) vanished(ctx context.Context) bool {
	if _, err := os.Stat(p.plainPassword()); err != nil {
		return false
	}
	// An interrupted restic init leaves the sealed password without a config.
	_, noPassword := p.store.shelf.Size(ctx, p.file(passwordFile))
	_, noConfig := p.store.shelf.Size(ctx, p.file("config"))
	return errors.Is(noPassword, fs.ErrNotExist) && errors.Is(noConfig, fs.ErrNotExist)
}

func (p place) hold(all []*snapshotv1.Holding) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.holdings = all
}

func (p place) used(ctx context.Context) (total int64, _ error) {
	files, err := p.store.shelf.Files(ctx, p.name)
	for _, f := range files {
		total += max(f.Size, blockSize)
	}
	return total, err
}

// runsOf gives the runs of a ledger by plan, the oldest first.
func runsOf(l *snapshotv1.Ledger) map[string][]*snapshotv1.Run {
	out := map[string][]*snapshotv1.Run{}
	for _, run := range l.GetRuns() {
		out[run.GetPlan()] = append(out[run.GetPlan()], run)
	}
	return out
}

func holdings(repository string, l *snapshotv1.Ledger, used int64) (out []*snapshotv1.Holding) {
	// compared is how many earlier backups count, so that one more run does not end the alarm.
	const compared = 3
	for plan, runs := range runsOf(l) {
		h := &snapshotv1.Holding{Repository: repository, Plan: plan, First: runs[0].GetTime(), Last: proto.CloneOf(runs[len(runs)-1]), StoredBytes: used, Verification: l.GetVerifications()[plan]}
		h.Last.Snapshots = nil
		h.Replaced = l.GetReplaced()
		for _, earlier := range runs[max(0, len(runs)-1-compared) : len(runs)-1] {
			if h.GetLast().GetBytes() < earlier.GetBytes()/2 {
				h.ShrunkFrom = max(h.GetShrunkFrom(), earlier.GetBytes())
			}
		}
		out = append(out, h)
	}
	slices.SortFunc(out, func(a, b *snapshotv1.Holding) int { return strings.Compare(a.GetPlan(), b.GetPlan()) })
	return out
}

// password gives the repository's, and keeps it sealed to this machine and today's admins. With
// create, a repository that is not there is made.
func (p place) password(ctx context.Context, create bool) (string, error) {
	p.editing.Lock()
	defer p.editing.Unlock()
	_, err := p.store.shelf.Size(ctx, p.file("config"))
	fresh := errors.Is(err, fs.ErrNotExist)
	switch {
	case fresh && !create:
		return "", fault.New(fault.NotFound, "repository %s in store %q: %w", p.name, p.store.GetName(), errMissing).Try("warren snapshots take")
	case err != nil && !fresh:
		return "", p.store.unusable(err)
	}
	password, sealed, err := p.knownPassword(ctx)
	if fresh && errors.Is(err, fs.ErrNotExist) {
		password, err = []byte(rand.Text()), nil
	}
	if err != nil {
		return "", fault.New(fault.Conflict, "the password of repository %s in store %q does not open on %s", p.name, p.store.GetName(), p.member.Self().Name).
			Try("open its %s with an admin's key, and save the password there as %s", passwordFile, p.plainPassword())
	}
	if err := p.keepPassword(ctx, password, sealed); err != nil && fresh { // else a full disk would prevent restores
		return "", p.store.unusable(err)
	}
	if fresh {
		err = p.withRestic(ctx, string(password), p.restics, func(r restic.Repository) error { return p.create(ctx, r) })
	}
	return string(password), err
}

// plainPassword is the file for plain restic on the store's own machine.
func (p place) plainPassword() string {
	return p.member.Path(passwordsFolder, p.store.GetName(), p.name)
}

// knownPassword also tells whether the password came from the sealed file.
func (p place) knownPassword(ctx context.Context) (password []byte, sealed bool, _ error) {
	file, err := shelf.Read(ctx, p.store.shelf, p.file(passwordFile), 1<<20)
	if err == nil {
		if password, err = recovery.Decrypt(file, p.member.Host.Machine.Key.Signer()); err == nil {
			return password, true, nil
		}
	}
	if password, missing := os.ReadFile(p.plainPassword()); missing == nil {
		return bytes.TrimSpace(password), false, nil
	}
	return nil, false, err
}

func (p place) keepPassword(ctx context.Context, password []byte, sealed bool) error {
	keys := append(recovery.AdminKeys(p.member.Trust(), time.Now()), p.member.Host.Machine.Key.Public())
	if sealed && slices.EqualFunc(keys, p.sealedTo, func(a, b ed25519.PublicKey) bool { return a.Equal(b) }) {
		return nil
	}
	file, err := recovery.Encrypt(password, keys)
	if err == nil {
		err = shelf.Write(ctx, p.store.shelf, p.file(passwordFile), file)
	}
	if err == nil {
		err = errors.Join(os.MkdirAll(filepath.Dir(p.plainPassword()), 0o700), disk.Replace(p.plainPassword(), password, 0o600, disk.SyncFile))
	}
	if err == nil {
		p.sealedTo = keys
	}
	return err
}

// create runs restic init, after deleting the keys that an interrupted init has left. It refuses a
// repository that has snapshots, since that one has lost its file config.
func (p place) create(ctx context.Context, r restic.Repository) error {
	if snapshots, err := p.store.shelf.Files(ctx, p.file("snapshots")); err != nil || len(snapshots) > 0 {
		return fault.New(fault.Conflict, "repository %s in store %q has lost its file config", p.name, p.store.GetName()).Try("move its folder away, so that a new one is begun")
	}
	keys, err := p.store.shelf.Files(ctx, p.file("keys"))
	for _, key := range keys {
		err = errors.Join(err, p.store.shelf.Delete(ctx, p.file("keys/"+key.Name)))
	}
	if err == nil {
		err = r.Init(ctx)
	}
	if err != nil {
		return fmt.Errorf("make a repository in store %q: %w", p.store.GetName(), err)
	}
	return nil
}

// withRestic gives work the repository with all rights, once one of the slots is free.
func (p place) withRestic(ctx context.Context, password string, limit slots, work func(restic.Repository) error) error {
	program, err := p.member.Restic(ctx, p.member.Set().Programs)
	if err != nil {
		return err
	}
	if limit != nil {
		if err := limit.take(ctx); err != nil {
			return err
		}
		defer limit.give()
	}
	return work(restic.Repository{Program: program, Password: password, Handler: &session{place: p, rights: maintaining}})
}
