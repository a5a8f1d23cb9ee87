//go:build linux

package x11

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
)

// guard wraps the connection between the X client library, xgb, and an untrusted server. It
// replaces xgb's setup request, which would take a cookie from this process's environment. It also
// ends the connection at messages that would harm xgb: an oversized reply, for which xgb would
// allocate memory, and an unsolicited response, after which xgb would wait for ever.
type guard struct {
	net.Conn
	buffered     *bufio.Reader
	setupRequest []byte // sent in place of the first Write

	mu           sync.Mutex      // guards the following
	sent         uint16          // the sequence number of the last request
	answered     uint16          // xgb expects no more responses up to this sequence number
	expectsReply [1 << 13]byte   // one bit per sequence number, set if the request has a reply
	extensions   map[byte]string // the open extensions' names, by major opcode

	// onGeneric, once set, is given the first 32 bytes of each generic event. xgb never sees the rest.
	onGeneric atomic.Pointer[func(header [32]byte)]
	toDiscard int // bytes

	// The state of checkMessages within the current message.
	header                 [32]byte
	headerFilled, bodyLeft int  // bytes
	setupSeen              bool // the 8-byte header of the setup reply has been read
}

// Write sends the setup request on the first call. Each later call carries exactly one request.
func (g *guard) Write(b []byte) (int, error) {
	if g.setupRequest == nil {
		g.recordRequest(b)
		return g.Conn.Write(b)
	}

	request := g.setupRequest
	g.setupRequest = nil
	if _, err := g.Conn.Write(request); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (g *guard) Read(b []byte) (int, error) {
	if _, err := g.buffered.Discard(g.toDiscard); err != nil {
		return 0, err
	}
	g.toDiscard = 0

	n, err := g.buffered.Read(b)
	if checkErr := g.checkMessages(b[:n]); checkErr != nil {
		return 0, checkErr
	}
	return n, err
}

// checkMessages follows the message boundaries through the next bytes from the server, and
// validates each header. A header's first byte is 0 for an error, 1 for a reply, or an event code.
func (g *guard) checkMessages(b []byte) error {
	for len(b) > 0 {
		if g.bodyLeft > 0 {
			n := min(g.bodyLeft, len(b))
			g.bodyLeft -= n
			b = b[n:]
			continue
		}

		want := len(g.header)
		if !g.setupSeen {
			want = 8
		}
		n := copy(g.header[g.headerFilled:want], b)
		g.headerFilled += n
		b = b[n:]
		if g.headerFilled < want {
			return nil
		}

		g.headerFilled = 0
		if !g.setupSeen {
			g.setupSeen = true
			g.bodyLeft = 4 * int(binary.LittleEndian.Uint16(g.header[6:]))
			continue
		}

		isError := g.header[0] == 0
		isReply := g.header[0] == 1
		if isError || isReply {
			if err := g.checkSequence(binary.LittleEndian.Uint16(g.header[2:]), isReply); err != nil {
				return err
			}
		}
		switch length := uint64(binary.LittleEndian.Uint32(g.header[4:])) * 4; {
		case g.header[0] > 0x80 && g.header[0] < 0x87: // a key, button or motion event that another client forged
			return fmt.Errorf("made-up input: %w", errServer)
		case g.header[0] == 35 && g.onGeneric.Load() != nil && len(b) == 0 && length <= maxReply: // xgb reads each header by itself
			g.toDiscard = int(length)
			(*g.onGeneric.Load())(g.header)
		case g.header[0]&0x7f == 35: // generic events are longer than xgb assumes, and none was requested
			return fmt.Errorf("a generic event: %w", errServer)
		case isReply && length > maxReply:
			return fmt.Errorf("a reply of %d bytes: %w", length, errServer)
		case isReply:
			g.bodyLeft = int(length)
		}
	}
	return nil
}

// addExtension records the major opcode of an open extension.
func (g *guard) addExtension(major byte, name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.extensions == nil {
		g.extensions = map[byte]string{}
	}
	g.extensions[major] = name
}

// recordRequest numbers a request, and records whether it has a reply.
func (g *guard) recordRequest(request []byte) {
	if len(request) < 2 {
		return
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.sent++
	if hasReply(g.extensions[request[0]], request[0], request[1]) {
		g.expectsReply[g.sent>>3] |= 1 << (g.sent & 7)
	} else {
		g.expectsReply[g.sent>>3] &^= 1 << (g.sent & 7)
	}
}

// checkSequence checks that a reply or an error for a sequence number is due. Servers respond in
// order, and never skip a reply.
func (g *guard) checkSequence(number uint16, isReply bool) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	// The number must be in (answered, sent], modulo 65536.
	if ahead := number - g.answered; ahead == 0 || ahead > g.sent-g.answered {
		return fmt.Errorf("an answer to request %d of %d: %w", number, g.sent, errServer)
	}

	// Advance to the number. None of the skipped requests may be waiting for a reply.
	for g.answered++; ; g.answered++ {
		expectsReply := g.expectsReply[g.answered>>3]&(1<<(g.answered&7)) != 0
		switch {
		case g.answered != number && expectsReply:
			return fmt.Errorf("no reply to request %d: %w", g.answered, errServer)
		case g.answered == number && isReply && !expectsReply:
			return fmt.Errorf("a reply to request %d, which has none: %w", number, errServer)
		case g.answered == number:
			return nil
		}
	}
}

// hasReply reports whether a request has a reply. It knows all core requests, and the extension
// requests that this package uses.
func hasReply(extension string, major, minor byte) bool {
	if major < 128 {
		switch major {
		case 3, 14, 15, 16, 17, 20, 21, 23, 26, 31, 38, 39, 40, 43, 44, 47, 48, 49, 50, 52, 73, 83, 84, 85, 86, 87, 91, 92, 97, 98, 99,
			101, 103, 106, 108, 110, 116, 117, 118, 119:
			return true
		}
		return false
	}

	switch extension {
	case extDamage, extTest:
		return minor == 0 // QueryVersion
	case extFixes:
		return minor == 0 || minor == fixesCursorImage || minor == 19 // FetchRegion
	case extShm:
		return minor == 0 || minor == 4 // GetImage
	case extRandR:
		switch minor {
		case 0, 5, 6, 8, 9, 10, 11, 15, 16, 20, 21, 22, 23, 25, 27, 28, 29, 31, randrGetMonitors:
			return true
		}
	case extInput:
		return minor == xiQueryVersion || minor == xiQueryDevice || minor == xiGrabDevice
	case extKeyboard:
		return minor == xkbUseExtension || minor == xkbGetState || minor == xkbGetMap
	}
	return false
}
