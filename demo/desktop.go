package demo

import (
	"os"
	"os/user"
	"runtime"

	"warren/session/screen/virtual"
)

// NoDesktop says why the demo's machines have no desktop to look at, and what
// to install; nil where they have one.
func NoDesktop() error {
	if os.Getenv("DISPLAY") != "" {
		return nil
	}
	return virtual.Missing()
}

// desktopUser is as whom virtual displays run: whoever started the demo; for
// root, as whom none runs, whoever they were before sudo, else nobody. Empty
// is no user.
func desktopUser() string {
	if runtime.GOOS != "linux" {
		return ""
	}
	me, err := user.Current()
	if err != nil {
		return ""
	}
	if me.Uid != "0" {
		return me.Username
	}
	for _, name := range []string{os.Getenv("SUDO_USER"), "nobody"} {
		if u, err := user.Lookup(name); err == nil && u.Uid != "0" {
			return name
		}
	}
	return ""
}
