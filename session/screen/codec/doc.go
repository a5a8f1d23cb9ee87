// Package codec encodes pictures of a screen as video, in a sandboxed helper process.
//
//	Lay(changed pixels)  copies into memory that the helper can only read
//	Encode() |
//	     |   v
//	 shared picture ----> helper: B,G,R -> 4:2:0 by libyuv
//	     commands  ----->   VP9 by libvpx, AV1 by libaom, for screens
//	     <----- packets
//
// The helper is a static C program (folder sandbox) that make build compiles from Debian's
// libraries and embeds in the binary. It runs from sealed memory or, if that is forbidden, from an
// unnamed file. Before it reads any input it gives up root, privileges, files, and all system calls
// except those for memory, time, threads and its two pipes. After its first picture it creates no
// more threads. It has its own namespaces if the kernel permits. A picture that breaks the codec
// therefore breaks only the helper, and not the node. The helper dies with its parent.
//
// Landlock and seccomp confine it, and sandbox/tries.h tests a dozen ways to escape. A
// goroutine keeps the starting thread alive, since PDEATHSIG is tied to it. The helper
// copies changes into its own planes first, so one shared picture is enough.
// sandbox/libc.c supplies the glibc calls that Debian's static libraries need under
// musl.
//
// A helper serves one codec and one size, so another size needs another Encoder. The colours are
// full-range BT.601, and the stream declares that. Pictures of odd size are padded at the right and
// lower edges, and the viewer crops the padding.
//
// Whatever the codec does, Encode waits at most Options.Patience for each of the three helpers that
// it may try. A helper that died is replaced, and the next packet is then a key frame. The helper's
// output is limited to 31 MiB a packet, and is never trusted. Only the shared copy of a picture is
// kept.
//
// The package does not decide when video is better than tiles (package video does), define the
// network format, or decode. Builds without the helper return ErrMissing.
package codec
