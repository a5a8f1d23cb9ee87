//go:build amd64 || arm64

package embedded

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"
)

// command unpacks the program into a file in memory, since a state folder may be
// mounted noexec. The caller passes the file on as descriptor 4, and closes it.
func (p Program) command() (*exec.Cmd, *os.File, error) {
	programName := "warren-" + p.Image.name
	packed, err := p.Image.open()
	if err != nil {
		return nil, nil, err
	}
	defer packed.Close()
	fd, err := unix.MemfdCreate(programName, unix.MFD_CLOEXEC|unix.MFD_EXEC)
	if errors.Is(err, unix.EINVAL) { // kernels before 6.3
		fd, err = unix.MemfdCreate(programName, unix.MFD_CLOEXEC)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("make room for the %s program: %w", p.Image.name, err)
	}
	file := os.NewFile(uintptr(fd), programName)
	if err := unpack(file, packed); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("unpack the %s program: %w", p.Image.name, err), file.Close())
	}
	return &exec.Cmd{
		Path: "/proc/self/fd/4", Args: []string{programName},
		// Ctrl-C is for the node, which ends the program in order. After kill -9 it must
		// not hold its folder against the next one.
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL},
	}, file, nil
}

func unpack(to io.Writer, packed io.Reader) error {
	d, err := zstd.NewReader(packed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false))
	if err != nil {
		return err
	}
	defer d.Close()
	_, err = d.WriteTo(to)
	return err
}
