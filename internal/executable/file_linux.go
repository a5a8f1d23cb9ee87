package executable

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Create copies a program into an executable file in memory or, if that is not possible, in the
// folder dir. The caller runs the file by its path below /proc/self/fd, and closes it.
func Create(name, dir string, program io.Reader) (*os.File, error) {
	file, err := createInMemory(name)
	if err != nil && Noexec(dir) {
		return nil, noPlaceError(dir, err)
	} else if err != nil {
		return createOnDisk(name, dir, program)
	}

	// The seals keep the program from being changed once it has been copied.
	if _, err = io.Copy(file, program); err == nil {
		_, err = unix.FcntlInt(file.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_SEAL|unix.F_SEAL_SHRINK|unix.F_SEAL_GROW|unix.F_SEAL_WRITE)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// Check returns an error if programs may run neither from memory nor from dir.
func Check(dir string) error {
	if !Noexec(dir) {
		return nil
	}
	file, err := createInMemory("warren-check")
	if err != nil {
		return noPlaceError(dir, err)
	}
	return file.Close()
}

// Noexec reports whether path is known to lie on a mount that forbids programs.
func Noexec(path string) bool {
	var mount unix.Statfs_t
	return unix.Statfs(path, &mount) == nil && mount.Flags&unix.ST_NOEXEC != 0
}

func noPlaceError(dir string, memoryErr error) error {
	if errors.Is(memoryErr, unix.EACCES) {
		return fmt.Errorf("vm.memfd_noexec=2 forbids programs in memory and %s is mounted noexec, so one of the two has to change", dir)
	}
	return fmt.Errorf("no program can be put into memory (%w) and %s is mounted noexec, so one of the two has to change", memoryErr, dir)
}

func createInMemory(name string) (*os.File, error) {
	const flags = unix.MFD_CLOEXEC | unix.MFD_ALLOW_SEALING
	fd, err := unix.MemfdCreate(name, flags|unix.MFD_EXEC)
	if errors.Is(err, unix.EINVAL) { // Kernels before 6.3 do not know MFD_EXEC.
		fd, err = unix.MemfdCreate(name, flags)
	}
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// createOnDisk copies a program into a nameless file in dir. It returns the file opened read-only,
// since Linux refuses to run a file that is open for writing.
func createOnDisk(name, dir string, program io.Reader) (*os.File, error) {
	writer, err := os.CreateTemp(dir, name+".program-")
	if err != nil {
		return nil, err
	}
	defer writer.Close()

	reader, err := os.Open(writer.Name())
	removeErr := os.Remove(writer.Name())
	if err != nil {
		return nil, err
	}

	_, err = io.Copy(writer, program)
	if err = errors.Join(err, removeErr, writer.Chmod(0o500)); err == nil {
		err = closeEverywhere(writer, reader)
	}
	if err != nil {
		return nil, errors.Join(err, reader.Close())
	}
	return reader, nil
}

// closeEverywhere closes writer, and waits until no other process has it open. A newly forked
// process holds a copy of the descriptor until its exec (go.dev/issue/22315). A lock taken on
// writer lasts as long as any copy does, so the function waits by locking reader.
func closeEverywhere(writer, reader *os.File) error {
	lockErr := unix.Flock(int(writer.Fd()), unix.LOCK_EX)
	if err := errors.Join(lockErr, writer.Close()); err != nil {
		return err
	}
	return unix.Flock(int(reader.Fd()), unix.LOCK_SH)
}
