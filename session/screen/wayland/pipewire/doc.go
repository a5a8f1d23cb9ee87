// Package pipewire receives a video stream from a PipeWire server, without libpipewire.
//
//	compositor --pixels, in shared memory--------------------> Capture --> Sink
//	           --an eventfd, for each cycle of the graph----->
//	server     <--native protocol: node, format, buffers----->
//
// Capture creates a client node with one input port, which the session manager links to the
// compositor's node. The port accepts only BGRx and BGRA without modifiers, so the pixels come in
// shared memory and never as DMA-BUF.
//
// The messages follow PipeWire's "Native Protocol" page, in version 4 of ClientNode. The cycle uses
// struct pw_node_activation, which is in a private header; graph_linux.go has its offsets.
//
// A server can crash this package by shrinking shared memory, so it runs only in a helper process,
// never in warren's node.
package pipewire
