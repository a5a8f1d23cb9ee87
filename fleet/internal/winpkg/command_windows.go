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

// Command prepares a program to run with its output going to out. It passes args on verbatim, since
// installers have their own rules for quotes.
//
// The program starts in System32, where no user can have put a DLL. Its TEMP is closed to users
// too, because Chocolatey and many uninstallers run files from a fixed path below TEMP.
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

// SystemTemp returns the temporary folder that newer versions of Windows keep for SYSTEM, and
// creates it on older versions. Unlike Windows\Temp, the folder is closed to users. Unlike SYSTEM's
// profile, it is outside System32, so 32-bit programs find it too.
func SystemTemp() (string, error) {
	dir := winsys.SystemFile(`..\SystemTemp`)
	access, err := winsys.PrivateAccess("")
	if err == nil {
		err = windows.CreateDirectory(windows.StringToUTF16Ptr(dir), access)
	}
	if err != nil && !errors.Is(err, os.ErrExist) {
		return "", &os.PathError{Op: "mkdir", Path: dir, Err: err}
	}
	return dir, nil
}
