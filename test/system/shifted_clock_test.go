//go:build linux

package system

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	bytecodec "encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"warren/test/harness"
)

const oneDay = 24 * time.Hour

// shiftedProgram makes a copy of a program whose wall clock is off, since tests must not set this
// machine's. It changes the constant by which time.Now converts Unix time. Programs that the node
// starts keep the real time; make lab-vm has real wrong clocks.
func (m *mesh) shiftedProgram(exe string, offset time.Duration) string {
	if runtime.GOARCH != "amd64" || harness.Race {
		m.t.Skip("the clock of a program can be shifted only on amd64, and without the race detector")
	}
	program, err := os.ReadFile(exe)
	if err != nil {
		m.t.Fatal(err)
	}
	code, err := codeOf(program, "time.Now")
	if err != nil {
		m.t.Fatal(err)
	}

	const secondsFrom1885To1970 = 2682288000
	constant := bytecodec.LittleEndian.AppendUint32(nil, secondsFrom1885To1970)
	if bytes.Count(code, constant) != 1 {
		m.t.Fatal("time.Now is compiled differently by this version of Go")
	}
	bytecodec.LittleEndian.PutUint32(code[bytes.Index(code, constant):], uint32(secondsFrom1885To1970+offset/time.Second))

	// A child that is forked meanwhile would hold the file open, and starting it would fail.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	path := filepath.Join(m.dir, fmt.Sprintf("warren-%d-%d", len(program), offset/time.Second))
	if err := os.WriteFile(path, program, 0o700); err != nil {
		m.t.Fatal(err)
	}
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
