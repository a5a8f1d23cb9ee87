//go:build amd64 || arm64

package embedded

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"github.com/klauspost/compress/zstd"

	"warren/internal/executable"
)

// command unpacks the program into a file that may run. The caller passes the file on as
// descriptor 4, and closes it.
func (p Program) command() (*exec.Cmd, *os.File, error) {
	programName := "warren-" + p.Image.name
	packed, err := p.Image.open()
	if err != nil {
		return nil, nil, err
	}
	defer packed.Close()

	unpacked, err := zstd.NewReader(packed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false))
	if err != nil {
		return nil, nil, fmt.Errorf("unpack the %s program: %w", p.Image.name, err)
	}
	defer unpacked.Close()
	file, err := executable.Create(programName, p.Dir, unpacked)
	if err != nil {
		return nil, nil, fmt.Errorf("unpack the %s program: %w", p.Image.name, err)
	}

	return &exec.Cmd{
		Path: "/proc/self/fd/4", Args: []string{programName},
		// Ctrl-C is for the node, which ends the program in order. After kill -9 it must
		// not hold its folder against the next one.
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL},
	}, file, nil
}
