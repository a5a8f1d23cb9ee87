// Command dist makes what people install from the binaries in a folder.
//
//	make dist
//
//	bin/dist/ARCH/warren ---+--> deb and rpm, by nfpm
//	the program itself:     |    warren_VERSION_linux_ARCH.tar.gz
//	  man pages, completion +--> warren_VERSION_linux_ARCH.cdx.json (CycloneDX)
//	node/platform/service:  |    SHA256SUMS
//	  the unit -------------+
//
//	bin/dist/ARCH/warren --> dist-container/warren_VERSION_linux_ARCH.image.tar
//	bin/dist/device/ARCH/warren --> dist-device/: the same as warren-device…, and the programs left out
//	bin/dist/windows/warren.exe --> warren_VERSION_windows_amd64.msi, .zip, .cdx.json
//	bin/dist/macos/ARCH/warren --> dist-macos/warren_VERSION_darwin_ARCH.tar.gz, .cdx.json
//	bin/dist/restic/restic-OS-ARCH --> dist-restic/: one deb, rpm and tar.gz for all systems
//
// make release then signs the sums, and builds apt and rpm repositories, in dist-release/.
// That folder has the time of its signatures, and is not reproducible.
//
// Package msi makes the installer. With SIGN='OPTIONS', osslsigncode signs it and the
// program; signed files differ from build to build.
//
// The same commit, the same Go and the same SOURCE_DATE_EPOCH give the same
// bytes, in any folder, on any machine; make reproduce builds twice and
// compares. So no package depends on a clock, a host name, a user or the order of
// a map.
//
// The list of materials is what the linker wrote into the binary, not what
// go.mod would allow, what the pages were built from, and the libraries of the
// codec helper where the binary carries one. Each module's licence
// is read from its files and goes into the packages as a whole; one that is
// not known, or is of the GPL's family, ends the build.
package main
