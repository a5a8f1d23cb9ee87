//go:build linux

package system

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	bytecodec "encoding/binary"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"warren/test/harness"
)

const oneDay = 24 * time.Hour

// shiftedProgram makes a copy of a program whose wall clock is off, since tests must not set this
// machine's. It changes the constant by which time.Now converts Unix time. Programs that the node
// starts keep the real time; make lab-vm has real wrong clocks.
func (m *mesh) shiftedProgram(exe string, offset time.Duration) string {
	return m.writeProgram(m.readShifted(exe, offset), offset)
}

// shiftedWithHelpers is like shiftedProgram, but also shifts the telemetry and poller programs that warren
// carries. The copy carries scripts in their place, which start the shifted programs.
func (m *mesh) shiftedWithHelpers(exe string, offset time.Duration) string {
	const (
		minHelperBytes = 4 << 20 // the video codecs are smaller, and not written in Go
		skippableFrame = 0x184D2A50
	)
	program := m.readShifted(exe, offset)
	for frame := range zstdFrames(program) {
		if len(frame) < minHelperBytes {
			continue
		}
		helper, err := zstd.DecodeTo(nil, frame)
		if err != nil { // these bytes only look like a frame
			continue
		}

		m.shiftClock(helper, offset)
		script := zstd.EncodeTo(nil, fmt.Appendf(nil, "#!/bin/sh\nexec %s \"$@\"\n", m.writeProgram(helper, offset)))
		script = bytecodec.LittleEndian.AppendUint32(script, skippableFrame)
		copy(frame, bytecodec.LittleEndian.AppendUint32(script, uint32(len(frame)-len(script)-4)))
	}
	return m.writeProgram(program, offset)
}

// zstdFrames yields the parts of data that have the header and the blocks of a frame (RFC 8878, 3.1.1).
func zstdFrames(data []byte) iter.Seq[[]byte] {
	const magic = "\x28\xb5\x2f\xfd"
	return func(yield func([]byte) bool) {
		for at := bytes.Index(data, []byte(magic)); at >= 0; at = bytes.Index(data, []byte(magic)) {
			if length := zstdFrameLength(data[at:]); length > 0 && !yield(data[at:at+length]) {
				return
			}
			data = data[at+len(magic):]
		}
	}
}

// zstdFrameLength returns 0 if data does not begin with a whole frame.
func zstdFrameLength(data []byte) int {
	const (
		blockHeaderBytes  = 3
		checksumBytes     = 4
		repeatedByteBlock = 1 // a type of block
	)
	var header zstd.Header
	if header.Decode(data) != nil {
		return 0
	}

	length := header.HeaderSize
	for isLast := false; !isLast; {
		if length+4 > len(data) {
			return 0
		}
		block := int(bytecodec.LittleEndian.Uint32(data[length:]) & 0xffffff)
		isLast = block&1 == 1
		size := block >> 3
		if block>>1&3 == repeatedByteBlock {
			size = 1
		}
		length += blockHeaderBytes + size
	}
	if header.HasCheckSum {
		length += checksumBytes
	}
	if length > len(data) {
		return 0
	}
	return length
}

func skipUnlessClocksShift(t *testing.T) {
	t.Helper()
	if runtime.GOARCH != "amd64" || harness.Race {
		t.Skip("the clock of a program can be shifted only on amd64, and without the race detector")
	}
}

func (m *mesh) readShifted(exe string, offset time.Duration) []byte {
	skipUnlessClocksShift(m.t)
	program, err := os.ReadFile(exe)
	m.check(err)
	m.shiftClock(program, offset)
	return program
}

func (m *mesh) shiftClock(program []byte, offset time.Duration) {
	code, err := codeOf(program, "time.Now")
	m.check(err)

	const secondsFrom1885To1970 = 2682288000
	constant := bytecodec.LittleEndian.AppendUint32(nil, secondsFrom1885To1970)
	if bytes.Count(code, constant) != 1 {
		m.t.Fatal("time.Now is compiled differently by this version of Go")
	}
	bytecodec.LittleEndian.PutUint32(code[bytes.Index(code, constant):], uint32(secondsFrom1885To1970+offset/time.Second))
}

func (m *mesh) writeProgram(program []byte, offset time.Duration) (path string) {
	// A child that is forked meanwhile would hold the file open, and starting it would fail.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	path = filepath.Join(m.dir, fmt.Sprintf("warren-%d-%d", len(program), offset/time.Second))
	m.check(os.WriteFile(path, program, 0o700))
	return path
}

// codeOf returns the part of a Go program that has the machine code of a function.
func codeOf(program []byte, function string) ([]byte, error) {
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return nil, err
	}
	text := file.Section(".text")
	lines, err := file.Section(".gopclntab").Data()
	if err != nil {
		return nil, err
	}
	table, err := gosym.NewTable(nil, gosym.NewLineTable(lines, text.Addr))
	if err != nil {
		return nil, err
	}

	f := table.LookupFunc(function)
	return program[f.Entry-text.Addr+text.Offset : f.End-text.Addr+text.Offset], nil
}

// travel starts the nodes again, with their clocks so many days ahead, and returns that program.
func (m *mesh) travel(days int, nodes ...*daemon) string {
	exe := m.shiftedProgram(m.exe, time.Duration(days)*oneDay)
	for _, o := range nodes {
		o.stop()
	}
	for _, o := range nodes {
		o.exe = exe
		o.up()
	}
	return exe
}
