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

// journalDir is the host's root itself.
const journalDir = ""

func thisHost() host {
	return host{
		root: wua.Folder(), privileged: windows.GetCurrentProcessToken().IsElevated(),
		programs:     func(ctx context.Context, r *run) error { return usualSources().change(ctx, r) },
		withPrograms: func(ctx context.Context, w *windowsUpdate) error { return usualSources().applyWithPrograms(ctx, w) },
	}
}

func usualSources() sources {
	return sources{web: &http.Client{}, Folders: winpkg.UsualFolders()}
}

func newAgent() updateAgent { return &wua.Agent{} }

// programAwaitsRestart reports whether an installer has asked for a restart since the last boot.
func (h host) programAwaitsRestart() bool { return winsys.AwaitsRestart(h.root) }

func isolate(*exec.Cmd) {}

// openTurn returns a file, since a folder cannot be locked here.
func openTurn(dir string) (*os.File, error) {
	return os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
}
