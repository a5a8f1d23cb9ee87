package member

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/document"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/fleet/update"
	"warren/internal/disk"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/fault"
)

const (
	// System is this machine's key in the result of Programs, such as "linux/amd64".
	System = runtime.GOOS + "/" + runtime.GOARCH
	// ProgramsFolder is the state folder with builds of restic, each named by its hash. A store serves
	// this folder in the same way as controllers serve packages.
	ProgramsFolder = "programs"
	uploadHint     = "warren snapshots plans set NAME on an admin's machine with the package warren-restic"
)

// Programs decodes the document that lists restic's hash and size by system. It fails if version is
// nil or another kind of document, or if its author is no longer an admin.
func (m *Member) Programs(version *document.Version) (map[string]*snapshotv1.Program, error) {
	var programs snapshotv1.Programs
	if version == nil || version.Kind != document.BackupProgram || proto.Unmarshal(version.Body, &programs) != nil {
		return nil, fault.New(fault.NotFound, "no admin has signed a restic yet").Try(uploadHint)
	}
	if err := signed.CheckAuthor(version, m.Trust(), time.Now()); err != nil {
		return nil, err.Try(uploadHint)
	}
	return programs.GetBySystem(), nil
}

// Restic returns the path of the restic that the document programs names for this system. If this
// machine lacks that build, Restic downloads it from a controller or from one of the given stores.
func (m *Member) Restic(ctx context.Context, programs *document.Version, stores ...identity.NodeID) (string, error) {
	bySystem, err := m.Programs(programs)
	if err != nil {
		return "", err
	}
	if bySystem[System] == nil {
		return "", fault.New(fault.NotFound, "no admin has signed a restic for %s", System).Try(uploadHint)
	}

	path, err := m.fetch(ctx, m.StatePath(ProgramsFolder), bySystem[System], stores)
	if !disk.Unwritable(err) {
		return path, err
	}
	if spare := m.makeSpareFolder(); spare != "" {
		path, err = m.fetch(ctx, spare, bySystem[System], stores)
	}
	if disk.Unwritable(err) {
		return "", fault.New(fault.Conflict, "%s has no place to put restic: %w", m.Self().Name, err).Try("again after making room on its disk")
	}
	return path, err
}

// makeSpareFolder returns a private folder outside the state folder's disk, or "" if none can be made.
func (m *Member) makeSpareFolder() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if info, err := os.Lstat(m.spareFolder); err == nil && os.SameFile(info, m.spareInfo) {
		return m.spareFolder // others could make one of that name once the system has cleared it away
	}

	for _, parent := range append(restic.MemoryFolders(), os.TempDir()) {
		if folder, err := os.MkdirTemp(parent, "warren-restic-"); err == nil {
			m.spareFolder = folder
			m.spareInfo, _ = os.Lstat(folder) // SameFile is false for nil
			return folder
		}
	}
	return ""
}

func (m *Member) removeSpareFolder() {
	m.mu.Lock()
	folder := m.spareFolder
	m.mu.Unlock()
	_ = os.RemoveAll(folder) // the system clears what is left
}

// fetch returns the path of one build of restic in a folder, and downloads the build first if it is missing.
func (m *Member) fetch(ctx context.Context, folder string, program *snapshotv1.Program, stores []identity.NodeID) (string, error) {
	path := filepath.Join(folder, filepath.Base(program.GetSha256()))
	if runtime.GOOS == "windows" {
		path += ".exe"
	}
	present := func() bool {
		info, err := os.Stat(path)
		return err == nil && info.Size() == program.GetSize()
	}
	if present() {
		return path, nil
	}
	select {
	case m.downloadSlot <- struct{}{}:
		defer func() { <-m.downloadSlot }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if present() { // another call has downloaded it meanwhile
		return path, nil
	}
	err := os.MkdirAll(folder, 0o700)
	if err == nil {
		err = update.Download(ctx, m.newMirrors(stores), program.GetSha256(), program.GetSize(), path+".part")
	}
	if err == nil {
		chmodErr := os.Chmod(path+".part", 0o700)
		moveErr := disk.Move(path+".part", path)
		err = errors.Join(chmodErr, moveErr)
	}
	if disk.Unwritable(err) {
		_ = os.Remove(path + ".part") // it would keep the disk full
	} else if err != nil {
		m.Log.Debug("restic was not fetched", "err", err)
		return "", fault.New(fault.Unavailable, "no controller or store in reach has the signed restic").Try("again later, or " + uploadHint)
	}
	return path, err
}

// mirrors reads a package from the first controller or store that has it, and then stays with that
// machine. It implements only Read; the embedded client is nil.
type mirrors struct {
	jobv1connect.PackageServiceClient
	clients []jobv1connect.PackageServiceClient
}

// newMirrors lists the controllers, if any is in reach, and then the given stores.
func (m *Member) newMirrors(stores []identity.NodeID) *mirrors {
	var clients []jobv1connect.PackageServiceClient
	if m.Host.Controllers.Reachable() {
		for _, id := range m.Host.Controllers.Controllers() {
			httpClient := &http.Client{Transport: m.Host.Controllers.To(id)}
			clients = append(clients, controller.Client(httpClient, jobv1connect.NewPackageServiceClient))
		}
	}
	for _, id := range stores {
		httpClient := &http.Client{Transport: m.bulkTransport}
		clients = append(clients, jobv1connect.NewPackageServiceClient(rpc.Client(httpClient, URL(id), client.Options()...)))
	}
	return &mirrors{clients: clients}
}

// Read asks each mirror in turn, and does so once more after a second. It then fails with NotFound,
// which ends the download: the caller of Restic decides whether to wait.
func (m *mirrors) Read(ctx context.Context, req *jobv1.ReadPackageRequest) (*jobv1.ReadPackageResponse, error) {
	for _, delay := range []time.Duration{0, time.Second} {
		if !retry.Pause(ctx, delay) {
			break
		}
		for range m.clients {
			// The download raises Skip after a copy with the wrong hash, which selects another mirror.
			mirror := m.clients[int(req.GetSkip())%len(m.clients)]
			if res, err := mirror.Read(ctx, req); err == nil {
				return res, nil
			}
			m.clients = append(m.clients[1:], m.clients[0])
		}
	}
	return nil, connect.NewError(connect.CodeNotFound, "no source has it")
}

// prefetch downloads restic as soon as this machine has a plan or a store, so that a backup needs no
// controller. It runs until ctx ends.
func (m *Member) prefetch(ctx context.Context) {
	backoff := retry.Backoff{First: 5 * time.Second, Max: 10 * time.Minute}
	for ctx.Err() == nil {
		changed := m.Watch()
		var nextTry <-chan time.Time
		if err := m.fetchNeeded(ctx); err != nil {
			nextTry = time.After(retry.Jitter(backoff.Next()))
		}
		select {
		case <-ctx.Done():
		case <-nextTry:
		case <-changed:
			backoff.Reset()
		}
	}
}

// fetchNeeded downloads the builds of restic that this machine needs, and removes the builds that
// are no longer signed. A store needs the build of every system, for the machines that it restores to.
func (m *Member) fetchNeeded(ctx context.Context) error {
	documents := m.Documents()
	self := m.Self()
	bySystem, err := m.Programs(documents.Programs)
	if err != nil {
		return nil // a new document has to come first
	}
	var stores []identity.NodeID
	for _, plan := range documents.Plans {
		if store, ok := documents.Store(plan.GetStore()); ok && plan.Selects(self) {
			stores = append(stores, store.Member)
		}
	}
	isBackedUp := len(stores) > 0
	isStore := slices.ContainsFunc(documents.Stores, func(store signed.Store) bool { return store.Member == self.ID })
	if bySystem[System] != nil && (isStore || isBackedUp) {
		_, err = m.fetch(ctx, m.StatePath(ProgramsFolder), bySystem[System], stores)
	}
	var signedSums []string
	for _, program := range bySystem {
		signedSums = append(signedSums, program.GetSha256())
		if isStore && err == nil {
			_, err = m.fetch(ctx, m.StatePath(ProgramsFolder), program, nil)
		}
	}
	m.removeProgramsExcept(signedSums)
	return err
}

// removeProgramsExcept removes the builds of restic, whole or partial, whose hash is not in sums.
func (m *Member) removeProgramsExcept(sums []string) {
	files, _ := os.ReadDir(m.StatePath(ProgramsFolder)) // the folder may not exist
	for _, file := range files {
		sum, _, _ := strings.Cut(file.Name(), ".")
		if !slices.Contains(sums, sum) {
			_ = os.Remove(m.StatePath(ProgramsFolder, file.Name())) // Windows refuses while the program runs
		}
	}
}
