package manage

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/job/v1/jobv1connect"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/fleet/update"
	"warren/node/controller"
	"warren/node/documents"
	"warren/node/fault"
)

// findResticBuilds returns the paths of this machine's builds of restic, keyed by system, such as
// "linux/arm64". It searches the folder that WARREN_RESTIC names, or else ../lib/warren and the
// folder of warren's executable.
//
// A build is named like restic-linux-arm64. For this machine's own system, a file named just restic
// is also accepted if it is a pinned release.
func findResticBuilds(ctx context.Context) map[string]string {
	executable, _ := os.Executable() // after an error, no build is found
	folders := []string{filepath.Join(filepath.Dir(executable), "..", "lib", "warren"), filepath.Dir(executable)}
	if override := os.Getenv("WARREN_RESTIC"); override != "" {
		folders = []string{override}
	}

	found := map[string]string{}
	for _, folder := range folders {
		files, _ := os.ReadDir(folder) // the folder may not exist
		for _, entry := range files {
			file := filepath.Join(folder, entry.Name())
			parts := strings.Split(strings.TrimSuffix(entry.Name(), ".exe"), "-") // restic, OS, architecture
			if parts[0] != "restic" || entry.IsDir() {
				continue
			}
			switch {
			case len(parts) == 3 && found[parts[1]+"/"+parts[2]] == "":
				found[parts[1]+"/"+parts[2]] = file
			case len(parts) == 1 && found[member.System] == "" && isPinnedRestic(ctx, file):
				found[member.System] = file
			}
		}
	}
	return found
}

// isPinnedRestic runs a program, and reports whether it is a pinned release of restic for this
// architecture. A distribution's restic is usually another release.
func isPinnedRestic(ctx context.Context, file string) bool {
	version, _ := exec.CommandContext(ctx, file, "version").Output() // a program that fails prints no version
	isRelease := func(number string) bool { return strings.HasPrefix(string(version), "restic "+number+" ") }
	return (isRelease(restic.Version) || isRelease(restic.PreviousVersion)) && strings.Contains(string(version), runtime.GOARCH)
}

// publishRestic uploads this machine's builds of restic to the controllers, and signs their hashes
// if those have changed. The builds that another admin has signed for other systems stay in the
// document.
func (s Service) publishRestic(ctx context.Context, stream progressStream) error {
	uploaded := map[string]*snapshotv1.Program{}
	for system, file := range findResticBuilds(ctx) {
		program, err := s.uploadBuild(ctx, file, stream)
		if err != nil {
			return err
		}
		uploaded[system] = program
	}

	w, err := s.Host.Documents.NewWriter(ctx, document.Draft{Kind: document.BackupProgram})
	if err != nil {
		return err
	}
	defer s.SyncNow(ctx)
	_, err = w.Edit(ctx, func(old *fleetv1.DocumentVersion) (err error) {
		// Keep the old document's builds only if its author is still an admin.
		previous := &snapshotv1.Programs{}
		if author, _ := s.Trust().Technician(old.GetAuthorKey()); policy.Admits(s.Trust(), author, time.Now()) {
			_ = proto.Unmarshal(old.GetBody(), previous) // an unreadable document is replaced
		}
		next := &snapshotv1.Programs{BySystem: map[string]*snapshotv1.Program{}}
		maps.Copy(next.GetBySystem(), previous.GetBySystem())
		maps.Copy(next.GetBySystem(), uploaded)

		switch {
		case len(next.GetBySystem()) == 0:
			return fault.New(fault.NotFound, "restic %s is not beside this machine's warren", restic.Version).Try("install the package warren-restic here; make build puts restic into bin").
				Says(fault.NoRestic)
		case proto.Equal(next, previous):
			return documents.ErrUnchanged
		}
		w.Draft.Body, err = proto.Marshal(next)
		return err
	})
	return err
}

// uploadBuild sends one build of restic to every controller, and succeeds if at least one accepts
// it.
func (s Service) uploadBuild(ctx context.Context, file string, stream progressStream) (*snapshotv1.Program, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	hash := sha256.New()
	size, err := io.Copy(hash, f)
	if err != nil {
		return nil, err
	}
	pkg := update.Package{Sum: hex.EncodeToString(hash.Sum(nil)), Size: size}

	accepted := 0
	for _, id := range s.Host.Controllers.Controllers() {
		packages := controller.Client(&http.Client{Transport: s.Host.Controllers.To(id)}, jobv1connect.NewPackageServiceClient)
		uploadErr := update.Upload(ctx, packages, id.String(), pkg, f, func(stored int64) {
			_ = stream.Send(&snapshotv1.Progress{Device: s.Host.Devices.NameOf(id), Bytes: stored, TotalBytes: size}) // if the caller is gone, ctx ends too
		})
		if uploadErr == nil {
			accepted++
		} else {
			err = uploadErr
		}
	}

	if accepted == 0 {
		return nil, fault.New(fault.KindOf(err), "no controller took restic: %w", err)
	}
	return &snapshotv1.Program{Sha256: pkg.Sum, Size: size}, nil
}
