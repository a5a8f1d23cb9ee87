package sftpserver_test

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"warren/internal/testing/waittest"
	"warren/session/files/sftpserver"
)

// The protocol's numbers, kept apart from the server's so that a wrong one shows.
const (
	fxpInit  = 1
	fxpOpen  = 3
	fxpClose = 4
	fxpRead  = 5
	fxpWrite = 6
	fxpLstat = 7
	fxpFstat = 8

	fxpSetstat  = 9
	fxpFsetstat = 10
	fxpOpendir  = 11
	fxpReaddir  = 12
	fxpRemove   = 13

	fxpMkdir    = 14
	fxpRmdir    = 15
	fxpRealpath = 16
	fxpStat     = 17
	fxpRename   = 18

	fxpReadlink = 19
	fxpSymlink  = 20
	fxpExtended = 200

	fxpStatus        = 101
	fxpHandle        = 102
	fxpData          = 103
	fxpName          = 104
	fxpAttrs         = 105
	fxpExtendedReply = 201

	fxfRead      = 1
	fxfWrite     = 2
	fxfAppend    = 4
	fxfCreate    = 8
	fxfTruncate  = 16
	fxfExclusive = 32

	hasSize  = 1
	hasOwner = 2
	hasMode  = 4
	hasTimes = 8

	fxOK          = 0
	fxEOF         = 1
	fxMissing     = 2
	fxFailure     = 4
	fxBadMessage  = 5
	fxUnsupported = 8
)

func check(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// call is a request's type and the fields that follow its ID.
type call []any

func (c call) String() string {
	var fields []string
	for _, field := range c {
		fields = append(fields, fmt.Sprintf("%.60s", fmt.Sprint(field)))
	}
	return fmt.Sprintf("%q", fields)
}

// slot stands for a handle that an earlier answer gave, and inHome for an absolute
// path. Both differ from server to server.
type (
	slot   int
	inHome string
)

// peer is a client that sends what it is told to, without waiting for answers.
type peer struct {
	t       testing.TB
	conn    net.Conn
	in      *bufio.Reader
	home    string
	handles map[slot]string
	version answer
}

// connect gives a client of whatever serve attaches to the other end of a socket.
func connect(t testing.TB, serve func(socket *os.File, home string) (wait func())) *peer {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	check(t, err)
	for _, fd := range fds {
		check(t, syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_SNDBUF, 1<<20))
	}
	near, far := os.NewFile(uintptr(fds[0]), "client"), os.NewFile(uintptr(fds[1]), "server")
	defer near.Close()
	defer far.Close()
	conn, err := net.FileConn(near)
	check(t, err)
	p := &peer{t: t, conn: conn, in: bufio.NewReaderSize(conn, 256<<10), home: t.TempDir(), handles: map[slot]string{}}
	wait := serve(far, p.home)
	t.Cleanup(func() { conn.Close(); wait() })
	_, err = conn.Write(p.encode(3, call{fxpInit}))
	check(t, err)
	_, p.version = p.receive(nil)
	return p
}

func warren(t testing.TB) *peer {
	return connect(t, func(socket *os.File, home string) func() {
		conn, err := net.FileConn(socket)
		check(t, err)
		var served sync.WaitGroup
		served.Go(func() {
			defer conn.Close()
			_, _ = sftpserver.Serve(conn, home)
		})
		return served.Wait
	})
}

func (p *peer) encode(id int, c call) []byte {
	body := p.appendFields([]byte{byte(c[0].(int))}, append(call{id}, c[1:]...))
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func (p *peer) appendFields(b []byte, fields call) []byte {
	for _, field := range fields {
		switch v := field.(type) {
		case int:
			b = binary.BigEndian.AppendUint32(b, uint32(v))
		case int64:
			b = binary.BigEndian.AppendUint64(b, uint64(v))
		case string:
			b = append(binary.BigEndian.AppendUint32(b, uint32(len(v))), v...)
		case slot:
			b = p.appendFields(b, call{p.handles[v]})
		case inHome:
			b = p.appendFields(b, call{p.home + "/" + string(v)})
		case call:
			b = p.appendFields(b, v)
		default:
			p.t.Fatalf("a field of type %T", v)
		}
	}
	return b
}

// answer is a reply's type and what is left of its fields.
type answer struct {
	kind byte
	rest []byte
}

func (a *answer) number() int {
	n := binary.BigEndian.Uint32(a.rest)
	a.rest = a.rest[4:]
	return int(n)
}

func (a *answer) long() int64 { return int64(a.number())<<32 | int64(a.number()) }

func (a *answer) text() string {
	n := a.number()
	s := string(a.rest[:n])
	a.rest = a.rest[n:]
	return s
}

// code is the status; any other kind of answer is a success.
func (a answer) code() int {
	if a.kind != fxpStatus {
		return fxOK
	}
	return a.number()
}

// receive reads one reply, into buffer if that is large enough.
func (p *peer) receive(buffer []byte) (id int, a answer) {
	var length [4]byte
	check(p.t, p.conn.SetReadDeadline(time.Now().Add(waittest.Patience)))
	_, err := io.ReadFull(p.in, length[:])
	check(p.t, err)
	n := int(binary.BigEndian.Uint32(length[:]))
	if n > len(buffer) {
		buffer = make([]byte, n)
	}
	_, err = io.ReadFull(p.in, buffer[:n])
	check(p.t, err)
	a = answer{buffer[0], buffer[1:n]}
	id = a.number()
	return id, a
}

// pipeline sends all calls before it reads the first answer.
func (p *peer) pipeline(calls ...call) []answer {
	var all []byte
	for id, c := range calls {
		all = append(all, p.encode(id, c)...)
	}
	check(p.t, p.conn.SetWriteDeadline(time.Now().Add(waittest.Patience)))
	_, err := p.conn.Write(all)
	check(p.t, err)
	answers := make([]answer, len(calls))
	for range calls {
		id, a := p.receive(nil)
		answers[id] = a
	}
	return answers
}

// expect pipelines calls that must all have one status, and returns the last answer.
func (p *peer) expect(code int, calls ...call) answer {
	p.t.Helper()
	answers := p.pipeline(calls...)
	for i, a := range answers {
		if a.code() != code {
			p.t.Fatalf("%v: got %.80q, want the status %d", calls[i], a.rest, code)
		}
	}
	return answers[len(answers)-1]
}

func (p *peer) open(path string, flags int) string {
	p.t.Helper()
	a := p.expect(fxOK, call{fxpOpen, path, flags, 0})
	return a.text()
}
