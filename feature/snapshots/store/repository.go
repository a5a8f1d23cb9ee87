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
	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/internal/disk"
	"warren/node/fault"
	"warren/node/recovery"
)

const (
	// ledgerFile and passwordFile lie in each repository, beside restic's files. The password is
	// encrypted to the admins and to the store's machine.
	ledgerFile   = "ledger.json"
	passwordFile = "password.age"
	// passwordsFolder is a folder in this machine's state directory. It has a subfolder for each
	// store, with the plain password of each repository.
	passwordsFolder = "passwords"
	maxLedgerBytes  = 32 << 20
	// blockSize is the minimum size that the quota counts for a file, so that empty files cannot
	// use up a disk.
	blockSize = 4 << 10
)

var errDamagedLedger = errors.New("its ledger is damaged")

// repositoryState is what a store keeps in memory about one machine's repository. It outlives a
// change of the store's document, unless the store's location changes.
type repositoryState struct {
	name string
	// editMu is held while the ledger or the password is read or changed.
	editMu sync.Mutex
	// sealedToKeys are the keys to which this process last encrypted the password.
	sealedToKeys []ed25519.PublicKey
	// resealAt is the earliest time at which Run tries again to encrypt the password, after a failure.
	resealAt time.Time
	// lastLedgerStamp is the result of ledgerStamp when the ledger was last read or written.
	lastLedgerStamp string

	// The following are guarded by Stores.mu.

	// holdings summarise the ledger, with one holding for each plan.
	holdings []*snapshotv1.Holding
	// failure is a failed attempt to read the repository that is not yet recorded in the ledger, or
	// nil.
	failure *snapshotv1.Verification
	// cancelVerification cancels the running verification. It is nil while none runs.
	cancelVerification context.CancelCauseFunc
	// retryAt is the earliest time at which Run starts another verification.
	retryAt time.Time
	// activeRequests counts the REST requests in progress, including those of sessions that have
	// ended.
	activeRequests int
}

// repository is one machine's repository, together with the store that it lies in.
type repository struct {
	stores *Stores
	store  *store
	*repositoryState
}

// repository returns the named repository of a store, whether or not its files exist.
func (s *Stores) repository(st *store, name string) repository {
	s.mu.Lock()
	defer s.mu.Unlock()
	if st.repositories[name] == nil {
		st.repositories[name] = &repositoryState{name: name}
	}
	return repository{stores: s, store: st, repositoryState: st.repositories[name]}
}

// path returns the backend's name for a file or folder of the repository.
func (repo repository) path(name string) string { return repo.name + "/" + name }

// isMissing reports whether the backend says that a file of the repository does not exist. It is
// false if the backend fails.
func (repo repository) isMissing(ctx context.Context, name string) bool {
	_, err := repo.store.backend.Size(ctx, repo.path(name))
	return errors.Is(err, fs.ErrNotExist)
}

// loadLedger reads the ledger, and updates the holdings from it.
func (repo repository) loadLedger(ctx context.Context) (*snapshotv1.Ledger, error) {
	return repo.editLedger(ctx, nil)
}

// editLedger reads the ledger, applies change to it, saves it, and updates the holdings. If change
// is nil, it saves nothing. A missing ledger counts as empty.
//
// A repository that has vanished, or whose ledger is damaged, gets a single holding that has no
// plan and carries the error.
func (repo repository) editLedger(ctx context.Context, change func(*snapshotv1.Ledger)) (*snapshotv1.Ledger, error) {
	repo.editMu.Lock()
	defer repo.editMu.Unlock()

	ledger := &snapshotv1.Ledger{}
	repo.lastLedgerStamp = repo.ledgerStamp(ctx)
	raw, err := backend.Read(ctx, repo.store.backend, repo.path(ledgerFile), maxLedgerBytes)
	switch {
	// A vanished repository is reported only when the ledger is merely read. A change starts a new
	// ledger.
	case errors.Is(err, fs.ErrNotExist) && change == nil && repo.hasVanished(ctx):
		err := fault.New(fault.NotFound, "the machine's backups have disappeared from store %q", repo.store.GetName()).
			Try("put the folder %s back, or begin anew with warren snapshots take", repo.name)
		repo.setHoldings([]*snapshotv1.Holding{{Repository: repo.name, Verification: &snapshotv1.Verification{Error: member.ErrorText(err)}, Vanished: true}})
		return ledger, nil
	case errors.Is(err, fs.ErrNotExist): // no backup has been recorded yet
	case err != nil:
		return nil, repo.store.errUnusable(err)
	default:
		decoder := protojson.UnmarshalOptions{DiscardUnknown: true}
		if err := decoder.Unmarshal(raw, ledger); err != nil {
			damage := fault.New(fault.Conflict, "repository %s in store %q cannot be used: %w", repo.name, repo.store.GetName(), errDamagedLedger).
				Try("move its %s away; plain restic still restores the older backups", ledgerFile)
			repo.setHoldings([]*snapshotv1.Holding{{Repository: repo.name, Verification: &snapshotv1.Verification{Error: member.ErrorText(damage), Damaged: true}}})
			return nil, damage
		}
	}

	var saveErr error
	if change != nil {
		change(ledger)
		saveErr = repo.saveLedger(ctx, ledger)
		repo.lastLedgerStamp = repo.ledgerStamp(ctx)
	}

	usedBytes, err := repo.usedBytes(ctx)
	if err = errors.Join(saveErr, err); err != nil {
		return nil, repo.store.errUnusable(err)
	}
	repo.setHoldings(summariseLedger(repo.name, ledger, usedBytes))
	return ledger, nil
}

// ledgerStamp returns a text with the size and modification time of the ledger's file, for
// detecting changes. For a store in a bucket it returns "" without making a request.
func (repo repository) ledgerStamp(ctx context.Context) string {
	if repo.store.GetBucket() != "" {
		return ""
	}
	return fmt.Sprint(repo.store.backend.Files(ctx, repo.path(ledgerFile)))
}

// ledgerChanged reports whether the ledger's file has changed since it was last read or written.
// That happens when somebody moves the repository away, puts it back, or swaps its disk.
func (repo repository) ledgerChanged(ctx context.Context) bool {
	if !repo.editMu.TryLock() {
		return false // the ledger is being read anyway
	}
	defer repo.editMu.Unlock()
	return repo.lastLedgerStamp != "" && repo.ledgerStamp(ctx) != repo.lastLedgerStamp
}

func (repo repository) saveLedger(ctx context.Context, ledger *snapshotv1.Ledger) error {
	raw, err := protojson.MarshalOptions{Multiline: true}.Marshal(ledger)
	if err != nil {
		return err
	}
	return backend.Write(ctx, repo.store.backend, repo.path(ledgerFile), raw)
}

// hasVanished reports whether the repository once existed and is now gone. A plain password on this
// machine proves that it existed.
func (repo repository) hasVanished(ctx context.Context) bool {
	if _, err := os.Stat(repo.plainPasswordPath()); err != nil {
		return false
	}
	// A missing config alone is not enough: an interrupted restic init leaves only the password file.
	passwordMissing := repo.isMissing(ctx, passwordFile)
	configMissing := repo.isMissing(ctx, "config")
	return passwordMissing && configMissing
}

func (repo repository) setHoldings(holdings []*snapshotv1.Holding) {
	repo.stores.mu.Lock()
	defer repo.stores.mu.Unlock()
	repo.holdings = holdings
}

// usedBytes returns the repository's size as the quota counts it.
func (repo repository) usedBytes(ctx context.Context) (total int64, _ error) {
	files, err := repo.store.backend.Files(ctx, repo.name)
	for _, f := range files {
		total += max(f.Size, blockSize)
	}
	return total, err
}

// runsByPlan groups the runs of a ledger by their plan's name, the oldest first.
func runsByPlan(ledger *snapshotv1.Ledger) map[string][]*snapshotv1.Run {
	byPlan := map[string][]*snapshotv1.Run{}
	for _, run := range ledger.GetRuns() {
		byPlan[run.GetPlan()] = append(byPlan[run.GetPlan()], run)
	}
	return byPlan
}

// summariseLedger returns the holdings that are reported to the controllers: one for each plan in
// the ledger, sorted by plan.
func summariseLedger(repositoryName string, ledger *snapshotv1.Ledger, usedBytes int64) (holdings []*snapshotv1.Holding) {
	for plan, runs := range runsByPlan(ledger) {
		last := proto.CloneOf(runs[len(runs)-1])
		last.Snapshots = nil
		holdings = append(holdings, &snapshotv1.Holding{
			Repository:   repositoryName,
			Plan:         plan,
			First:        runs[0].GetTime(),
			Last:         last,
			ShrunkFrom:   shrunkFrom(runs),
			StoredBytes:  usedBytes,
			Verification: ledger.GetVerifications()[plan],
			Replaced:     ledger.GetReplaced(),
		})
	}
	slices.SortFunc(holdings, func(a, b *snapshotv1.Holding) int { return strings.Compare(a.GetPlan(), b.GetPlan()) })
	return holdings
}

// openPassword returns the repository's password, and keeps the password file encrypted to this
// machine and the current admins. If the repository does not exist, it is created when mayCreate is
// set; otherwise the error is errMissing.
func (repo repository) openPassword(ctx context.Context, mayCreate bool) (string, error) {
	repo.editMu.Lock()
	defer repo.editMu.Unlock()

	_, err := repo.store.backend.Size(ctx, repo.path("config"))
	isNew := errors.Is(err, fs.ErrNotExist)
	switch {
	case isNew && !mayCreate:
		return "", fault.New(fault.NotFound, "repository %s in store %q: %w", repo.name, repo.store.GetName(), errMissing).Try("warren snapshots take")
	case err != nil && !isNew:
		return "", repo.store.errUnusable(err)
	}

	password, fromSealedFile, err := repo.readPassword(ctx)
	if isNew && errors.Is(err, fs.ErrNotExist) {
		password = []byte(rand.Text())
		err = nil
	}
	if err != nil {
		return "", fault.New(fault.Conflict, "the password of repository %s in store %q does not open on %s", repo.name, repo.store.GetName(), repo.stores.member.Self().Name).
			Try("open its %s with an admin's key, and save the password there as %s", passwordFile, repo.plainPasswordPath())
	}

	// Only a new repository needs the save to succeed. An existing one stays usable, so that a full
	// disk does not prevent restores.
	if err := repo.savePassword(ctx, password, fromSealedFile); err != nil && isNew {
		return "", repo.store.errUnusable(err)
	}

	if isNew {
		err = repo.withRestic(ctx, string(password), repo.stores.resticSlots, func(r restic.Repository) error { return repo.initRestic(ctx, r) })
	}
	return string(password), err
}

// plainPasswordPath returns the state file with the unencrypted password, which also lets an admin
// use plain restic on the store's machine.
func (repo repository) plainPasswordPath() string {
	return repo.stores.member.StatePath(passwordsFolder, repo.store.GetName(), repo.name)
}

// readPassword decrypts the repository's password file, or else reads the plain password on this
// machine. If both fail, it returns the error of the encrypted file.
func (repo repository) readPassword(ctx context.Context) (password []byte, fromSealedFile bool, _ error) {
	file, err := backend.Read(ctx, repo.store.backend, repo.path(passwordFile), 1<<20)
	if err == nil {
		if password, err = recovery.Decrypt(file, repo.stores.member.Host.Machine.Key.Signer()); err == nil {
			return password, true, nil
		}
	}

	if password, plainErr := os.ReadFile(repo.plainPasswordPath()); plainErr == nil {
		return bytes.TrimSpace(password), false, nil
	}
	return nil, false, err
}

// savePassword writes the encrypted and the plain password file. It does nothing if the password
// came from the encrypted file, and this process has already encrypted that file to the current
// keys.
func (repo repository) savePassword(ctx context.Context, password []byte, fromSealedFile bool) error {
	keys := repo.stores.passwordRecipients()
	if fromSealedFile && repo.isSealedTo(keys) {
		return nil
	}

	sealed, err := recovery.Encrypt(password, keys)
	if err != nil {
		return err
	}
	if err := backend.Write(ctx, repo.store.backend, repo.path(passwordFile), sealed); err != nil {
		return err
	}

	mkdirErr := os.MkdirAll(filepath.Dir(repo.plainPasswordPath()), 0o700)
	writeErr := disk.Replace(repo.plainPasswordPath(), password, 0o600, disk.SyncFile)
	if err := errors.Join(mkdirErr, writeErr); err != nil {
		return err
	}
	repo.sealedToKeys = keys
	return nil
}

// initRestic runs restic init, after deleting any keys that an interrupted init has left. It
// refuses a repository that has snapshots, because such a repository is not new but has lost its
// config file.
func (repo repository) initRestic(ctx context.Context, r restic.Repository) error {
	if snapshots, err := repo.store.backend.Files(ctx, repo.path("snapshots")); err != nil || len(snapshots) > 0 {
		return fault.New(fault.Conflict, "repository %s in store %q has lost its file config", repo.name, repo.store.GetName()).Try("move its folder away, so that a new one is begun")
	}

	keys, err := repo.store.backend.Files(ctx, repo.path("keys"))
	for _, key := range keys {
		err = errors.Join(err, repo.store.backend.Delete(ctx, repo.path("keys/"+key.Name)))
	}
	if err == nil {
		err = r.Init(ctx)
	}
	if err != nil {
		return fmt.Errorf("make a repository in store %q: %w", repo.store.GetName(), err)
	}
	return nil
}

// withRestic calls work with a restic that has all rights in the repository. Unless limit is nil, it
// first waits for a slot of limit.
func (repo repository) withRestic(ctx context.Context, password string, limit semaphore, work func(restic.Repository) error) error {
	program, err := repo.stores.member.EnsureRestic(ctx, repo.stores.member.Documents().Programs)
	if err != nil {
		return err
	}

	if limit != nil {
		if err := limit.acquire(ctx); err != nil {
			return err
		}
		defer limit.release()
	}
	return work(restic.Repository{Program: program, Password: password, Handler: &session{repository: repo, rights: maintainRights}})
}
