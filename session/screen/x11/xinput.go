//go:build linux

package x11

import (
	"encoding/binary"
	"errors"
	"strings"

	"github.com/jezek/xgb/xproto"
)

// These are requests and events of the X Input Extension 2, which xgb does not have.
const (
	extInput = "XInputExtension"

	xiQueryVersion = 47
	xiQueryDevice  = 48
	xiGrabDevice   = 51

	xiKeyRelease = 3
)

// callInput sends a request with the given fields, and returns its reply.
func (l *link) callInput(minor byte, fields any) ([]byte, error) {
	request, err := binary.Append([]byte{l.majorOpcode(extInput), minor, 0, 0}, binary.LittleEndian, fields)
	if err != nil {
		return nil, err
	}
	binary.LittleEndian.PutUint16(request[2:], uint16(len(request)/4))
	return l.roundTrip(request, replyHeaderSize)
}

func (l *link) openInput() error {
	if err := l.openExtension(extInput); err != nil {
		return err
	}
	_, err := l.callInput(xiQueryVersion, [2]uint16{2, 0})
	return err
}

// attachedDevices returns the physical keyboards and pointers whose input reaches programs. It
// panics on a reply that is cut short, so it has to run inside runRequests.
func (l *link) attachedDevices() (ids []uint16, _ error) {
	const (
		allDevices                  = 0
		slavePointer, slaveKeyboard = 3, 4
		deviceHeaderSize            = 12
	)
	reply, err := l.callInput(xiQueryDevice, [2]uint16{allDevices})
	if err != nil {
		return nil, err
	}

	word := binary.LittleEndian.Uint16
	rest := reply[replyHeaderSize:]
	for range word(reply[8:]) {
		use := word(rest[2:])
		classes := word(rest[6:])
		name := string(rest[deviceHeaderSize:][:word(rest[8:])])
		if (use == slavePointer || use == slaveKeyboard) && !strings.Contains(name, "XTEST") {
			ids = append(ids, word(rest))
		}

		rest = rest[deviceHeaderSize+(len(name)+3)&^3:]
		for range classes {
			rest = rest[4*max(1, int(word(rest[2:]))):]
		}
	}
	return ids, nil
}

// grabDevice detaches a physical device until the connection ends or the window is unmapped. The
// releases of its keys are reported to this connection alone.
func (l *link) grabDevice(id uint16, window xproto.Window) error {
	reply, err := l.callInput(xiGrabDevice, struct {
		Window           xproto.Window
		Time, Cursor     uint32
		Device           uint16
		Mode, PairedMode byte
		OwnerEvents, _   byte
		MaskWords        uint16
		Mask             uint32
	}{Window: window, Device: id, Mode: xproto.GrabModeAsync, PairedMode: xproto.GrabModeAsync, MaskWords: 1, Mask: 1 << xiKeyRelease})
	if err == nil && reply[8] != xproto.GrabStatusSuccess {
		return errors.New("another program has grabbed the keyboard or the mouse")
	}
	return err
}

// releasedKey returns the keycode of a generic event that reports a key's release, or 0.
func releasedKey(header [32]byte) uint32 {
	if binary.LittleEndian.Uint16(header[8:]) != xiKeyRelease {
		return 0
	}
	return binary.LittleEndian.Uint32(header[16:])
}
