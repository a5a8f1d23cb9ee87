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

	"google.golang.org/protobuf/proto"

	"warren/api/warren/job/v1/jobv1connect"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/document"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/fleet/update"
	"warren/node/controller"
	"warren/node/fault"
)

// localRestics finds restic for each system: as restic-linux-arm64 in the folder that
// WARREN_RESTIC names, in ../lib/warren or beside the program. For this machine's own system a
// plain restic will do too, if it is the pinned release and not the distribution's.
func localRestics(ctx context.Context) map[string]string {
	program, _ := os.Executable() // without it, none is found
	folders := []string{filepath.Join(filepath.Dir(program), "..", "lib", "warren"), filepath.Dir(program)}
	if named := os.Getenv("WARREN_RESTIC"); named != "" {
		folders = []string{named}
	}
	found := map[string]string{}
	for _, folder := range folders {
		files, _ := os.ReadDir(folder) // there may be none
		for _, f := range files {
			file, words := filepath.Join(folder, f.Name()), strings.Split(strings.TrimSuffix(f.Name(), ".exe"), "-")
			switch {
			case words[0] != "restic" || f.IsDir():
			case len(words) == 3 && found[words[1]+"/"+words[2]] == "":
				found[words[1]+"/"+words[2]] = file
			case len(words) == 1 && found[member.System] == "" && pinned(ctx, file):
				found[member.System] = file
			}
		}
	}
	return found
}

func pinned(ctx context.Context, file string) bool {
	said, _ := exec.CommandContext(ctx, file, "version").Output() // else it says nothing
	return strings.HasPrefix(string(said), "restic "+restic.Version+" ") && strings.Contains(string(said), runtime.GOARCH)
}

// provideRestic gives every controller that answers the restics of this machine, and signs their
// hashes. What another admin has signed for other systems stays.
func (n node) provideRestic(ctx context.Context, stream progressStream) error {
	before, _ := n.Programs(n.Set().Programs) // none, or not to be trusted
	next := &snapshotv1.Programs{BySystem: map[string]*snapshotv1.Program{}}
	maps.Copy(next.GetBySystem(), before)
	for system, file := range localRestics(ctx) {
		p, err := n.upload(ctx, file, stream)
		if err != nil {
			return err
		}
		next.BySystem[system] = p
	}
	if len(next.GetBySystem()) == 0 {
		return fault.New(fault.NotFound, "restic %s is not beside this machine's warren", restic.Version).Try("install the package warren-restic here; make build puts restic into bin")
	}
	if proto.Equal(next, &snapshotv1.Programs{BySystem: before}) {
		return nil
	}
	return n.write(ctx, document.BackupProgram, "", next)
}

func (n node) upload(ctx context.Context, file string, stream progressStream) (*snapshotv1.Program, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	h := sha256.New()
	size, err := io.Copy(h, f)
	if err != nil {
		return nil, err
	}
	p, copies := update.Package{Sum: hex.EncodeToString(h.Sum(nil)), Size: size}, 0
	for _, id := range n.Host.Controllers.Controllers() {
		to := controller.Client(&http.Client{Transport: n.Host.Controllers.To(id)}, jobv1connect.NewPackageServiceClient)
		failure := update.Upload(ctx, to, id.String(), p, f, func(stored int64) {
			_ = stream.Send(&snapshotv1.Progress{Device: n.Host.Devices.NameOf(id), Bytes: stored, TotalBytes: size}) // ctx ends with the caller
		})
		if failure == nil {
			copies++
		} else {
			err = failure
		}
	}
	if copies == 0 {
		return nil, fault.New(fault.KindOf(err), "no controller took restic: %w", err)
	}
	return &snapshotv1.Program{Sha256: p.Sum, Size: size}, nil
}
