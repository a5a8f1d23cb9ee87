package vnc

import (
	"bytes"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/keys"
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
	at, server := fakeServer(t, encodeFields([]byte(macWithPassword), challenge, uint32(0), serverInit, onePixel))
	v := openWith(t, ScreenSharing{Address: at.String()}, session.Request{Verb: screen.Control}, "secret")
	v.sees(1, 1, 0x123456)
	want := "RFB 003.008\n\x02" + string(encryptChallenge("secret", challenge[:]))
	if got := newConn(<-server).readBytes(len(want)); string(got) != want {
		t.Errorf("the Mac was sent %q, want %q", got, want)
	}
}

func TestAltIsTheOptionKeyOfAMac(t *testing.T) {
	for mac, keysym := range map[bool]uint32{true: 0xffe7, false: 0xffe9} {
		at, accepted := fakeServer(t, greeting)
		var v *technician
		if mac {
			v = openWith(t, ScreenSharing{Address: at.String()}, session.Request{Verb: screen.Control})
		} else {
			v = open(t, at, screen.Control, session.Rights{})
		}
		v.sees(1, 1, 0)
		v.send(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Key{Key: &warrenv1.ScreenKey{Code: "AltLeft", Key: "Alt", Down: true, Modifiers: uint32(keys.FlagAlt)}}})
		v.send(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Key{Key: &warrenv1.ScreenKey{Code: "Delete", Key: "Delete", Down: true, Modifiers: uint32(keys.FlagAlt)}}})
		v.send(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Special{Special: "none"}}) // its note shows that the keys have been dealt with
		v.told("a note", func(e *warrenv1.ScreenEvent) bool { return e.GetNote().GetSaid().GetCode() == "no-special" })
		v.cut()
		server := <-accepted
		if sent := must(io.ReadAll(server)); !bytes.Contains(sent, encodeFields(keyEvent, true, [2]byte{}, keysym)) {
			t.Errorf("the key %x was not pressed: %x", keysym, sent)
		}
		server.Close()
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
	ready := encodeFields([]byte(macWithPassword), [16]byte{})
	if open, why := fakeMac(t, ready).Look(t.Context()); len(open) != 1 || why != nil {
		t.Errorf("on a Mac that is ready the doctor finds %q and %v", open, why)
	}
	withConsent := session.Request{Verb: screen.View, Rights: session.Rights{Consent: true}}
	if got := openWith(t, fakeMac(t, ready), withConsent).reason(); !strings.Contains(got, "nobody can be asked on a Mac") {
		t.Errorf("a session that needs consent is told %q", got)
	}
}

func TestNoPictureIsSentUnlessTheNoticeIsOptional(t *testing.T) {
	for name, backendAt := range map[string]func(address string) screen.Backend{
		"host": func(string) screen.Backend { return Backend{} },
		"Mac":  func(address string) screen.Backend { return ScreenSharing{Address: address} },
	} {
		at, _ := fakeServer(t, greeting)
		address := netip.MustParseAddrPort(at.String())
		request := session.Request{Verb: screen.View, Host: &session.Host{Name: "pc", Site: "paris", Address: address.Addr(), VNC: address.Port()}}
		if got := startSession(t, backendAt(at.String()), request).reason(); !strings.Contains(got, `"notice": "optional"`) {
			t.Errorf("a session on a %s under a default grant is told %q", name, got)
		}

		allowed := openWith(t, backendAt(at.String()), request)
		allowed.sees(1, 1, 0)
		allowed.with(func() {
			if !slices.Contains(allowed.audit, "the notice cannot be shown") {
				t.Errorf("the audit log of a session on a %s has %q", name, allowed.audit)
			}
		})
	}
}
