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

// unpackCommand unpacks the program into an executable file, and returns the command that runs it.
// The caller must pass the file to the process as descriptor 4, and close it.
func (p Program) unpackCommand() (*exec.Cmd, *os.File, error) {
	programName := "warren-" + p.Image.name
	packed, err := p.Image.openChecked()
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
		// Setpgid keeps Ctrl-C from reaching the program, since the node shuts it down in order.
		// Pdeathsig kills the program if the node is killed, so that it does not keep its folder
		// locked against the next node.
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL},
	}, file, nil
}
