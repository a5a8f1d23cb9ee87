package vnc

import (
	"fmt"
	"strings"
	"testing"

	"warren/session"
	"warren/session/screen"
)

// A Mac offers Apple's own security types, and type 2 only if it has a VNC password. Screen
// Sharing itself cannot be had here, so a fake server says these greetings.
const (
	macWithPassword    = "RFB 003.889\n\x05\x1e\x21\x24\x02\x23"
	macWithoutPassword = "RFB 003.889\n\x04\x1e\x21\x24\x23"
)

func fakeMac(t *testing.T, script []byte) ScreenSharing {
	at, _ := fakeServer(t, script, nil)
	return ScreenSharing{Address: at.String()}
}

func TestMacShowsItsScreenAfterThePassword(t *testing.T) {
	var challenge [16]byte
	at, server := fakeServer(t, encode([]byte(macWithPassword), challenge, uint32(0), serverInit, onePixel))
	v := openWith(t, ScreenSharing{Address: at.String()}, session.Request{Verb: screen.Control}, "secret")
	v.sees(1, 1, 0x123456)
	want := "RFB 003.008\n\x02" + string(response("secret", challenge[:]))
	if got := newConn(<-server).bytes(len(want)); string(got) != want {
		t.Errorf("the Mac was sent %q, want %q", got, want)
	}
}

func TestMacSaysWhyItShowsNoScreen(t *testing.T) {
	for want, script := range map[string][]byte{
		"Screen Sharing is off on this Mac; try":      nil,
		"has no VNC password; try: have somebody set": []byte(macWithoutPassword),
	} {
		if got := openWith(t, fakeMac(t, script), session.Request{Verb: screen.View}).reason(); !strings.Contains(got, want) {
			t.Errorf("the technician is told %q, want %q", got, want)
		}
		if open, why := fakeMac(t, script).Look(t.Context()); len(open) > 0 || !strings.Contains(fmt.Sprint(why), want) {
			t.Errorf("the doctor finds %q and %v, want %q", open, why, want)
		}
	}
	ready := encode([]byte(macWithPassword), [16]byte{})
	if open, why := fakeMac(t, ready).Look(t.Context()); len(open) != 1 || why != nil {
		t.Errorf("on a Mac that is ready the doctor finds %q and %v", open, why)
	}
	withConsent := session.Request{Verb: screen.View, Rights: session.Rights{Consent: true}}
	if got := openWith(t, fakeMac(t, ready), withConsent).reason(); !strings.Contains(got, "nobody can be asked") {
		t.Errorf("a session that needs consent is told %q", got)
	}
}
