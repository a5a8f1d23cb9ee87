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
	// System is what Programs calls this machine's kind.
	System = runtime.GOOS + "/" + runtime.GOARCH
	// ProgramsFolder holds restic by its hash. A store serves it as controllers serve packages.
	ProgramsFolder = "programs"
	uploadHint     = "warren snapshots plans set NAME on an admin's machine with the package warren-restic"
)

// Programs reads a document of that kind, which may be nil, unless its author is gone.
func (m *Member) Programs(v *document.Version) (map[string]*snapshotv1.Program, error) {
	var p snapshotv1.Programs
	if v == nil || v.Kind != document.BackupProgram || proto.Unmarshal(v.Body, &p) != nil {
		return nil, fault.New(fault.NotFound, "no admin has signed a restic yet").Try(uploadHint)
	}
	if err := signed.InForce(v, m.Trust(), time.Now()); err != nil {
		return nil, err.Try(uploadHint)
	}
	return p.GetBySystem(), nil
}

// Restic gives the path of the signed restic. It fetches that from the controllers or from a
// store, if this machine lacks it.
func (m *Member) Restic(ctx context.Context, programs *document.Version, stores ...identity.NodeID) (string, error) {
	all, err := m.Programs(programs)
	if err != nil {
		return "", err
	}
	if all[System] == nil {
		return "", fault.New(fault.NotFound, "no admin has signed a restic for %s", System).Try(uploadHint)
	}
	return m.fetch(ctx, all[System], stores)
}

func (m *Member) fetch(ctx context.Context, p *snapshotv1.Program, stores []identity.NodeID) (string, error) {
	path := m.Path(ProgramsFolder, filepath.Base(p.GetSha256()))
	if runtime.GOOS == "windows" {
		path += ".exe"
	}
	present := func() bool {
		info, err := os.Stat(path)
		return err == nil && info.Size() == p.GetSize()
	}
	if present() {
		return path, nil
	}
	select {
	case m.fetching <- struct{}{}:
		defer func() { <-m.fetching }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if present() {
		return path, nil
	}
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = update.Download(ctx, m.sources(stores), p.GetSha256(), p.GetSize(), path+".part")
	}
	if err == nil {
		err = errors.Join(os.Chmod(path+".part", 0o700), disk.Move(path+".part", path)) //nolint:gosec // it is a program
	}
	if err != nil && !disk.Unwritable(err) {
		m.Log.Debug("restic was not fetched", "err", err)
		return "", fault.New(fault.Unavailable, "no controller or store in reach has the signed restic").Try("again later, or " + uploadHint)
	}
	return path, err
}

// sources reads a package from the first that has it, and stays with that one.
type sources struct {
	jobv1connect.PackageServiceClient
	all []jobv1connect.PackageServiceClient
}

func (m *Member) sources(stores []identity.NodeID) *sources {
	s := &sources{}
	if m.Host.Controllers.Reachable() {
		for _, id := range m.Host.Controllers.Controllers() {
			s.all = append(s.all, controller.Client(&http.Client{Transport: m.Host.Controllers.To(id)}, jobv1connect.NewPackageServiceClient))
		}
	}
	for _, id := range stores {
		s.all = append(s.all, jobv1connect.NewPackageServiceClient(rpc.Client(&http.Client{Transport: m.bulk}, URL(id), client.Options()...)))
	}
	return s
}

// Read ends the download where none has it: waiting is left to whoever has asked for restic.
func (s *sources) Read(ctx context.Context, req *jobv1.ReadPackageRequest) (*jobv1.ReadPackageResponse, error) {
	for attempt := 0; attempt < 2 && retry.Pause(ctx, time.Duration(attempt)*time.Second); attempt++ {
		for range s.all {
			// A copy with the wrong hash makes the download skip to another source.
			if r, err := s.all[int(req.GetSkip())%len(s.all)].Read(ctx, req); err == nil {
				return r, nil
			}
			s.all = append(s.all[1:], s.all[0])
		}
	}
	return nil, connect.NewError(connect.CodeNotFound, "no source has it")
}

// prefetch gets restic as soon as this machine has a plan or a store, so that backups need no
// controller. A store gets that of every system, for the machines that it restores to.
func (m *Member) prefetch(ctx context.Context) {
	for backoff := (retry.Backoff{First: 5 * time.Second, Max: 10 * time.Minute}); ctx.Err() == nil; {
		changed := m.Watch()
		var again <-chan time.Time
		if m.fetchNeeded(ctx) != nil {
			again = time.After(retry.Jitter(backoff.Next()))
		}
		select {
		case <-ctx.Done():
		case <-again:
		case <-changed:
			backoff.Reset()
		}
	}
}

func (m *Member) fetchNeeded(ctx context.Context) error {
	set, self := m.Set(), m.Self()
	all, err := m.Programs(set.Programs)
	if err != nil {
		return nil //nolint:nilerr // a new document has to come first
	}
	var stores []identity.NodeID
	for _, p := range set.Plans {
		if st, ok := set.Store(p.GetStore()); ok && p.Selects(self) {
			stores = append(stores, st.Member)
		}
	}
	isStore := slices.ContainsFunc(set.Stores, func(st signed.Store) bool { return st.Member == self.ID })
	if all[System] != nil && (isStore || len(stores) > 0) {
		_, err = m.fetch(ctx, all[System], stores)
	}
	var sums []string
	for _, p := range all {
		sums = append(sums, p.GetSha256())
		if isStore && err == nil {
			_, err = m.fetch(ctx, p, nil)
		}
	}
	files, _ := os.ReadDir(m.Path(ProgramsFolder)) // there may be none
	for _, f := range files {
		if sum, _, _ := strings.Cut(f.Name(), "."); !slices.Contains(sums, sum) {
			_ = os.Remove(m.Path(ProgramsFolder, f.Name())) // Windows keeps one that is running
		}
	}
	return err
}
