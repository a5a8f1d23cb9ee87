package sftpserver

import "golang.org/x/sys/unix"

func renameExclusive(from, to string) error { return unix.RenamexNp(from, to, unix.RENAME_EXCL) }

// fsStatsOf converts the result of statfs for SFTP's statvfs reply.
func fsStatsOf(st *unix.Statfs_t) fsStats {
	v := fsStats{
		blockSize: uint64(st.Iosize), fragmentSize: uint64(st.Bsize), blocks: st.Blocks, freeBlocks: st.Bfree, availableBlocks: st.Bavail,
		files: st.Files, freeFiles: st.Ffree, availableFiles: st.Ffree, id: uint64(uint32(st.Fsid.Val[0])), maxName: 255,
	}
	if st.Flags&unix.MNT_RDONLY != 0 {
		v.flags |= fsReadOnly
	}
	if st.Flags&unix.MNT_NOSUID != 0 {
		v.flags |= fsNoSetuid
	}
	return v
}
