//go:build linux

package remotefs

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/node/fault"
	"warren/session/files/sftpserver"
)

// More of SFTP's packet types.
const (
	packetRead     = 5
	packetWrite    = 6
	packetLstat    = 7
	packetFsetstat = 10

	packetReaddir, packetStatus = 12, 101
)

// fake answers a request in the server's place, with a type and what follows the
// request ID. nil passes the request on; an empty answer cuts the connection.
type fake func(kind byte, request []byte) []byte

func fields(values ...any) (out []byte) {
	for _, v := range values {
		switch v := v.(type) {
		case byte:
			out = append(out, v)
		case int:
			out = binary.BigEndian.AppendUint32(out, uint32(v))
		case string:
			out = append(binary.BigEndian.AppendUint32(out, uint32(len(v))), v...)
		}
	}
	return out
}

func status(code int, text string) []byte { return fields(byte(packetStatus), code, text, "") }

func names(mode int, all ...string) []byte {
	out := fields(byte(packetName), len(all))
	for _, name := range all {
		out = append(out, fields(name, "", attrPermissions, mode)...)
	}
	return out
}

// always fakes the answers to some types of request.
func always(answers map[byte][]byte) fake {
	return func(kind byte, _ []byte) []byte { return answers[kind] }
}

func eachPacket(from net.Conn, use func([]byte)) {
	for {
		var p bytes.Buffer
		if _, err := io.CopyN(&p, from, 4); err != nil {
			return
		}
		if _, err := io.CopyN(&p, from, int64(binary.BigEndian.Uint32(p.Bytes()))); err != nil {
			return
		}
		use(p.Bytes())
	}
}

// device connects to a device's real SFTP server with a new home, through answer.
func device(t *testing.T, answer fake) (*FS, Path) {
	t.Helper()
	home := t.TempDir()
	client, front := net.Pipe()
	back, server := net.Pipe()
	var running sync.WaitGroup
	running.Go(func() { _, _ = sftpserver.Serve(server, home) })
	running.Go(func() { eachPacket(back, func(p []byte) { _, _ = front.Write(p) }) })
	running.Go(func() {
		defer back.Close()
		eachPacket(front, func(p []byte) {
			var a []byte
			if answer != nil {
				a = answer(p[4], p[9:])
			}
			switch {
			case a == nil:
				_, _ = back.Write(p)
			case len(a) == 0:
				front.Close()
			default:
				_, _ = front.Write(fields(string(a[:1]) + string(p[5:9]) + string(a[1:])))
			}
		})
	})
	f, err := New(client)
	must(t, err)
	if f.Home() != Path(home) {
		t.Fatalf("home is %q, want %q", f.Home(), home)
	}
	t.Cleanup(func() { f.Close(); running.Wait() })
	return f, f.Home()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantCode(t *testing.T, err error, code fault.Code) {
	t.Helper()
	if err == nil || fault.Of(err).Said.Code != code {
		t.Errorf("got %v, want %s", err, code)
	}
}

func put(t *testing.T, p Path, content string) Path {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(string(p)), 0o755))
	must(t, os.WriteFile(string(p), []byte(content), 0o644))
	return p
}

// wantFolder compares every entry of dir; a folder's content is "".
func wantFolder(t *testing.T, dir Path, want map[string]string) {
	t.Helper()
	entries, err := os.ReadDir(string(dir))
	must(t, err)
	got := map[string]string{}
	for _, e := range entries {
		content, _ := os.ReadFile(string(dir.child(e.Name())))
		got[e.Name()] = string(content)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
