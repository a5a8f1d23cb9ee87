package pam

import (
	"debug/elf"
	"encoding/binary"
	"fmt"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// su has no option that tells PAM a remote host. So it gets a library through LD_PRELOAD, whose
// only function wraps PAM's:
//
//	int pam_acct_mgmt(pam_handle_t *handle, int flags) {
//		int result = pam_set_item(handle, PAM_RHOST, data.RemoteHost);
//		if (result != PAM_SUCCESS) return result;
//		setresuid(data.RealUID, -1, -1);
//		result = dlsym(RTLD_NEXT, "pam_acct_mgmt")(handle, flags);
//		setresuid(0, -1, -1);
//		if (result == PAM_SUCCESS && data.ExitCode != 0) _exit(data.ExitCode);
//		return result;
//	}
//
// The library is written here, and not compiled, so that every build for every processor has it
// without a C compiler.

const (
	// preloadName is the library's name in /proc/PID/maps.
	preloadName = "warren-pam"
	// preloadPath is where su finds the library.
	preloadPath = "/proc/self/fd/3"
	// writableOffset is the address of the file's second, writable mapping: the largest page size.
	writableOffset = 0x10000
	// symbolNames is the library's string table. The names begin at the offsets 1, 7 and 20.
	symbolNames = "\x00dlsym\x00pam_set_item\x00pam_acct_mgmt\x00"
)

// preloadFile is the whole library, a shared object as in elf(5).
type preloadFile struct {
	Header      elf.Header64
	Segments    [4]elf.Prog64
	Dynamic     [9]elf.Dyn64
	Symbols     [4]elf.Sym64
	Relocations [2]elf.Rela64
	Hash        [8]uint32
	Names       [40]byte
	Code        [0xc0]byte // finds Data at its own address + 0xc0 + writableOffset
	Data        preloadData
}

// preloadData has the function's variables. The comments give their offsets.
type preloadData struct {
	Dlsym, SetItem uint64   // 0 and 8: set by the dynamic linker
	RealUID        uint32   // 16
	ExitCode       uint32   // 20
	Function       [16]byte // 24
	RemoteHost     [64]byte // 40
}

// openPreload returns the library as a file in memory. It is sealed, because the user's processes
// can open it while su has it mapped.
func openPreload(remoteHost string, realUID, exitCode uint32) (*os.File, error) {
	library, err := buildPreload(runtime.GOARCH, remoteHost, realUID, exitCode)
	if err != nil {
		return nil, err
	}

	fd, err := unix.MemfdCreate(preloadName, unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	file := os.NewFile(uintptr(fd), preloadName)
	if _, err = file.Write(library); err == nil {
		_, err = unix.FcntlInt(file.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_WRITE|unix.F_SEAL_GROW|unix.F_SEAL_SHRINK|unix.F_SEAL_SEAL)
	}
	if err != nil {
		_ = file.Close()
		return nil, err
	}
	return file, nil
}

// buildPreload returns the library for a GOARCH.
func buildPreload(arch, remoteHost string, realUID, exitCode uint32) ([]byte, error) {
	var f preloadFile
	var machine elf.Machine
	var relocation uint32
	switch arch {
	case "amd64":
		machine, relocation = elf.EM_X86_64, uint32(elf.R_X86_64_GLOB_DAT)
		copy(f.Code[:], codeAMD64)
	case "arm64":
		machine, relocation = elf.EM_AARCH64, uint32(elf.R_AARCH64_GLOB_DAT)
		copy(f.Code[:], codeARM64)
	default:
		return nil, fmt.Errorf("su cannot be told a remote host on %s", arch)
	}

	f.Data = preloadData{RealUID: realUID, ExitCode: exitCode}
	copy(f.Data.Function[:], "pam_acct_mgmt")
	copy(f.Data.RemoteHost[:len(f.Data.RemoteHost)-1], remoteHost)

	f.Header = elf.Header64{
		Type: uint16(elf.ET_DYN), Machine: uint16(machine), Version: uint32(elf.EV_CURRENT), Ehsize: uint16(unsafe.Sizeof(f.Header)),
		Phoff: uint64(unsafe.Offsetof(f.Segments)), Phentsize: uint16(unsafe.Sizeof(f.Segments[0])), Phnum: uint16(len(f.Segments)),
	}
	copy(f.Header.Ident[:], elf.ELFMAG+"\x02\x01\x01") // 64 bits, little-endian, version 1
	f.setSegments()
	f.setSymbols(relocation)
	return binary.Append(nil, binary.LittleEndian, &f)
}

// setSegments maps the file twice, so that no memory is both writable and executable.
func (f *preloadFile) setSegments() {
	const (
		size        = uint64(unsafe.Sizeof(*f))
		dynamic     = uint64(unsafe.Offsetof(f.Dynamic))
		dynamicSize = uint64(unsafe.Sizeof(f.Dynamic))
		writable    = uint32(elf.PF_R | elf.PF_W)
	)
	f.Segments = [...]elf.Prog64{
		{Type: uint32(elf.PT_LOAD), Flags: uint32(elf.PF_R | elf.PF_X), Filesz: size, Memsz: size, Align: writableOffset},
		{Type: uint32(elf.PT_LOAD), Flags: writable, Vaddr: writableOffset, Filesz: size, Memsz: size, Align: writableOffset},
		{Type: uint32(elf.PT_DYNAMIC), Flags: writable, Off: dynamic, Vaddr: writableOffset + dynamic, Filesz: dynamicSize, Memsz: dynamicSize},
		{Type: uint32(elf.PT_GNU_STACK), Flags: writable},
	}
}

// setSymbols imports two functions and exports one. The imports are weak, because the programs
// before and after su load the library too, and have no PAM.
func (f *preloadFile) setSymbols(relocation uint32) {
	copy(f.Names[:], symbolNames)
	imported := elf.ST_INFO(elf.STB_WEAK, elf.STT_FUNC)
	f.Symbols[1] = elf.Sym64{Name: 1, Info: imported}
	f.Symbols[2] = elf.Sym64{Name: 7, Info: imported}
	f.Symbols[3] = elf.Sym64{Name: 20, Info: elf.ST_INFO(elf.STB_GLOBAL, elf.STT_FUNC), Shndx: 1, Value: uint64(unsafe.Offsetof(f.Code))}
	f.Hash = [8]uint32{1, uint32(len(f.Symbols)), 3} // one bucket, which holds the exported symbol

	const data = writableOffset + uint64(unsafe.Offsetof(f.Data))
	f.Relocations = [...]elf.Rela64{{Off: data, Info: elf.R_INFO(1, relocation)}, {Off: data + 8, Info: elf.R_INFO(2, relocation)}}

	entry := func(tag elf.DynTag, value uintptr) elf.Dyn64 { return elf.Dyn64{Tag: int64(tag), Val: uint64(value)} }
	f.Dynamic = [...]elf.Dyn64{
		entry(elf.DT_HASH, unsafe.Offsetof(f.Hash)),
		entry(elf.DT_STRTAB, unsafe.Offsetof(f.Names)),
		entry(elf.DT_STRSZ, unsafe.Sizeof(f.Names)),
		entry(elf.DT_SYMTAB, unsafe.Offsetof(f.Symbols)),
		entry(elf.DT_SYMENT, unsafe.Sizeof(f.Symbols[0])),
		entry(elf.DT_RELA, unsafe.Offsetof(f.Relocations)),
		entry(elf.DT_RELASZ, unsafe.Sizeof(f.Relocations)),
		entry(elf.DT_RELAENT, unsafe.Sizeof(f.Relocations[0])),
		entry(elf.DT_NULL, 0),
	}
}
