package vnc

import (
	"context"
	"errors"

	"warren/session/screen"
	"warren/session/screen/words"
)

// ScreenSharingAddress is where a Mac's Screen Sharing listens once it is switched on.
const ScreenSharingAddress = "127.0.0.1:5900"

// ScreenSharing is the screen.Backend of a Mac, which shows its screen through the VNC
// server of macOS.
type ScreenSharing struct{ Address string }

func (s ScreenSharing) asServer() server {
	return server{
		address: s.Address, name: "Screen Sharing", altIsCommand: true,
		unreachable: words.SharingOff.Say(), cannotAskConsent: words.SharingConsent.Say(),
		unsupportedLogin: func([]uint32) words.Sentence { return words.SharingNoPassword.Say() },
	}
}

// Open implements screen.Backend.
func (s ScreenSharing) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	return s.asServer().openDisplay(ctx, want)
}

// Look returns the display's name if a technician with the VNC password could view it, and
// otherwise the reason why not. It tries no password.
func (s ScreenSharing) Look(ctx context.Context) (open []string, why error) {
	errPasswordAsked := errors.New("it asks for the password")
	server := s.asServer()
	d, err := connect(ctx, server.address, func() (string, error) { return "", errPasswordAsked })
	if err == nil {
		_ = d.conn.raw.Close() // no input has been sent that could be lost
	} else if !errors.Is(err, errPasswordAsked) {
		return nil, server.explainError(err)
	}

	return []string{server.name}, nil
}
