//go:build !linux

package virtual

import (
	"context"

	"warren/session/screen"
	"warren/session/screen/words"
)

// server is a stub, because virtual displays run only on Linux.
type server struct{ name string }

func (*server) hasEnded() bool { return true }
func (*server) stop()          {}

// Missing returns an error which says that virtual displays need Linux.
func Missing() error { return &screen.Unavailable{Said: words.VirtualOnLinux.Say()} }

func startServer(context.Context, Config, screen.Want) (*server, error) {
	return nil, &screen.Unavailable{Said: words.VirtualOnLinux.Say()}
}
