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
	// System is this machine's operating system and architecture, such as "linux/amd64". It is a
	// key of the map that Programs returns.
	System = runtime.GOOS + "/" + runtime.GOARCH
	// ProgramsFolder is the state folder that holds the builds of restic, each named by its hash. A
	// store serves this folder in the same way as controllers serve packages.
	ProgramsFolder = "programs"
	// uploadHint tells the user how to sign and upload restic.
	uploadHint = "warren snapshots plans set NAME on an admin's machine with the package warren-restic"
)

// Programs decodes the programs document, which maps each System to the hash and size of its restic
// build. It fails if version is nil or another kind of document, or if its author is no longer an
// admin.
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

// EnsureRestic returns the path of the restic build that the programs document lists for this
// system. If this machine lacks the build, EnsureRestic downloads it from a controller or from one
// of the given stores.
func (m *Member) EnsureRestic(ctx context.Context, programs *document.Version, stores ...identity.NodeID) (string, error) {
	bySystem, err := m.Programs(programs)
	if err != nil {
		return "", err
	}
	if bySystem[System] == nil {
		return "", fault.New(fault.NotFound, "no admin has signed a restic for %s", System).Try(uploadHint)
	}

	path, err := m.fetchBuild(ctx, m.StatePath(ProgramsFolder), bySystem[System], stores)
	if !disk.Unwritable(err) {
		return path, err
	}

	// The state folder's disk is full or read-only, so try another disk.
	if fallback := m.ensureFallbackFolder(); fallback != "" {
		path, err = m.fetchBuild(ctx, fallback, bySystem[System], stores)
	}
	if disk.Unwritable(err) {
		return "", fault.New(fault.Conflict, "%s has no place to put restic: %w", m.Self().Name, err).Try("again after making room on its disk")
	}
	return path, err
}

// ensureFallbackFolder returns a private temporary folder for restic, and creates it if necessary.
// It prefers a folder in memory. It returns "" if no folder can be created.
func (m *Member) ensureFallbackFolder() string {
	m.mu.Lock()
	defer m.mu.Unlock()

	// Reuse the folder only if it is still the same one. The system may have cleaned it up, and
	// another user may then have created a folder of that name.
	if info, err := os.Lstat(m.fallbackFolder); err == nil && os.SameFile(info, m.fallbackStat) {
		return m.fallbackFolder
	}

	for _, parent := range append(restic.MemoryFolders(), os.TempDir()) {
		if folder, err := os.MkdirTemp(parent, "warren-restic-"); err == nil {
			m.fallbackFolder = folder
			m.fallbackStat, _ = os.Lstat(folder) // SameFile is false for nil
			return folder
		}
	}
	return ""
}

func (m *Member) removeFallbackFolder() {
	m.mu.Lock()
	folder := m.fallbackFolder
	m.mu.Unlock()
	_ = os.RemoveAll(folder) // the system cleans up anything that remains
}

// fetchBuild returns the path of one build of restic in folder. It downloads the build first if it
// is missing.
func (m *Member) fetchBuild(ctx context.Context, folder string, program *snapshotv1.Program, stores []identity.NodeID) (string, error) {
	path := filepath.Join(folder, filepath.Base(program.GetSha256()))
	if runtime.GOOS == "windows" {
		path += ".exe"
	}

	isPresent := func() bool {
		info, err := os.Stat(path)
		return err == nil && info.Size() == program.GetSize()
	}
	if isPresent() {
		return path, nil
	}

	select {
	case m.downloadSlot <- struct{}{}:
		defer func() { <-m.downloadSlot }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if isPresent() { // another call has downloaded it meanwhile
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

// mirrors is a package client that reads from the first controller or store that has the package,
// and then keeps using that machine. It implements only Read; the embedded client is nil.
type mirrors struct {
	jobv1connect.PackageServiceClient
	clients []jobv1connect.PackageServiceClient
}

// newMirrors returns a client that asks the controllers, if any is reachable, and then the given
// stores.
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

// Read asks each mirror in turn, and repeats that round once after a second. It then fails with
// NotFound. That code ends the download, so that the caller of EnsureRestic decides whether to wait
// and retry.
func (m *mirrors) Read(ctx context.Context, req *jobv1.ReadPackageRequest) (*jobv1.ReadPackageResponse, error) {
	for _, delay := range []time.Duration{0, time.Second} {
		if !retry.Pause(ctx, delay) {
			break
		}

		for range m.clients {
			// The download increases Skip after it has received a file with the wrong hash. That
			// selects another mirror.
			mirror := m.clients[int(req.GetSkip())%len(m.clients)]
			if res, err := mirror.Read(ctx, req); err == nil {
				return res, nil
			}
			// Move the first mirror to the end, to try the next one.
			m.clients = append(m.clients[1:], m.clients[0])
		}
	}
	return nil, connect.NewError(connect.CodeNotFound, "no source has it")
}

// prefetchBuilds downloads restic as soon as this machine has a plan or a store, so that a backup
// needs no controller. It runs until ctx ends.
func (m *Member) prefetchBuilds(ctx context.Context) {
	backoff := retry.Backoff{First: 5 * time.Second, Max: 10 * time.Minute}
	for ctx.Err() == nil {
		changed := m.Watch()
		var nextTry <-chan time.Time
		if err := m.fetchNeededBuilds(ctx); err != nil {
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

// fetchNeededBuilds downloads the builds of restic that this machine needs, and removes the builds
// that are no longer signed. A store needs the builds for all systems, because it serves them to
// the targets of restores.
func (m *Member) fetchNeededBuilds(ctx context.Context) error {
	documents := m.Documents()
	self := m.Self()
	bySystem, err := m.Programs(documents.Programs)
	if err != nil {
		return nil // retrying is useless until the documents change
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
		_, err = m.fetchBuild(ctx, m.StatePath(ProgramsFolder), bySystem[System], stores)
	}

	var signedSums []string
	for _, program := range bySystem {
		signedSums = append(signedSums, program.GetSha256())
		if isStore && err == nil {
			_, err = m.fetchBuild(ctx, m.StatePath(ProgramsFolder), program, nil)
		}
	}
	m.removeBuildsExcept(signedSums)
	return err
}

// removeBuildsExcept removes the builds of restic, complete or partly downloaded, whose hash is not
// in sums.
func (m *Member) removeBuildsExcept(sums []string) {
	files, _ := os.ReadDir(m.StatePath(ProgramsFolder)) // the folder may not exist
	for _, file := range files {
		sum, _, _ := strings.Cut(file.Name(), ".")
		if !slices.Contains(sums, sum) {
			_ = os.Remove(m.StatePath(ProgramsFolder, file.Name())) // Windows refuses while the program runs
		}
	}
}
