package sftpserver

import "golang.org/x/sys/unix"

func renameExclusive(from, to string) error {
	return unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
}

// fsStatsOf converts the result of statfs for SFTP's statvfs reply.
func fsStatsOf(st *unix.Statfs_t) fsStats {
	return fsStats{
		blockSize: uint64(st.Bsize), fragmentSize: uint64(st.Frsize), blocks: st.Blocks, freeBlocks: st.Bfree, availableBlocks: st.Bavail,
		files: st.Files, freeFiles: st.Ffree, availableFiles: st.Ffree, id: uint64(uint32(st.Fsid.Val[1]))<<32 | uint64(uint32(st.Fsid.Val[0])),
		flags: uint64(st.Flags & (fsReadOnly | fsNoSetuid)), maxName: uint64(st.Namelen), // the same bits as in SFTP
	}
}
