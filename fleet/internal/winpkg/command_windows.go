package winpkg

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"golang.org/x/sys/windows"

	"warren/fleet/internal/winsys"
)

// Command passes args on as they are, since installers have their own rules for quotes.
// The program starts in System32, where no user can have put a DLL. Chocolatey and many
// uninstallers run files from a fixed path below TEMP, so no user can write there either.
func Command(ctx context.Context, out io.Writer, path, args string, env ...string) (*exec.Cmd, error) {
	temp, err := SystemTemp()
	if err != nil {
		return nil, err
	}

	cmd := exec.CommandContext(ctx, path)
	cmd.Env = slices.Concat(cmd.Environ(), env, []string{"TEMP=" + temp, "TMP=" + temp})
	cmd.SysProcAttr = &windows.SysProcAttr{CmdLine: `"` + path + `" ` + args}
	cmd.Dir = winsys.SystemFile("")
	cmd.Stdout = out
	cmd.Stderr = out
	cmd.WaitDelay = 10 * time.Second
	return cmd, nil
}

// SystemTemp returns the temporary folder that newer versions of Windows keep for SYSTEM,
// and makes it on older ones. Unlike Temp beside it, it is closed to users, and unlike
// SYSTEM's profile it is outside System32, which 32-bit programs would not find.
func SystemTemp() (string, error) {
	dir := winsys.SystemFile(`..\SystemTemp`)
	access, err := winsys.Private("")
	if err == nil {
		err = windows.CreateDirectory(windows.StringToUTF16Ptr(dir), access)
	}
	if err != nil && !errors.Is(err, os.ErrExist) {
		return "", &os.PathError{Op: "mkdir", Path: dir, Err: err}
	}
	return dir, nil
}
