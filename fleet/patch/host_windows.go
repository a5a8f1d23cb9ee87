package patch

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/windows"

	"warren/fleet/internal/winpkg"
	"warren/fleet/internal/winsys"
	"warren/fleet/internal/wua"
)

// journalDir is empty, because on Windows host.root is the journal's folder.
const journalDir = ""

func thisHost() host {
	return host{
		root: wua.Folder(), privileged: windows.GetCurrentProcessToken().IsElevated(),
		changePrograms:    func(ctx context.Context, r *run) error { return defaultSources().changePrograms(ctx, r) },
		applyWithPrograms: func(ctx context.Context, w *windowsUpdate) error { return defaultSources().applyWithPrograms(ctx, w) },
	}
}

func defaultSources() softwareSources {
	return softwareSources{web: &http.Client{}, Folders: winpkg.DefaultFolders()}
}

func newUpdateAgent() updateAgent { return &wua.Agent{} }

// programAwaitsRestart reports whether an installer has asked for a restart since the last boot.
func (h host) programAwaitsRestart() bool { return winsys.AwaitsRestart(h.root) }

func isolateCommand(*exec.Cmd) {}

// openJobLock opens the file that a job locks while it changes packages. Windows cannot lock the
// folder itself.
func openJobLock(dir string) (*os.File, error) {
	return os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
}
