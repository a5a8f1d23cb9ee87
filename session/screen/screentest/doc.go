// Package screentest provides a fake display and a client for tests of desktop sessions.
//
// A Backend has one display in memory. A test paints on it, resizes it, ends it, and reads the
// input that it has received:
//
//	backend := screentest.New(image.Pt(640, 480))
//	kinds := screen.Kinds(screen.Config{Backend: backend})
//	backend.Paint(image.Rect(0, 0, 10, 10), func(x, y int) uint32 { return 0xff0000 })
//
// A Client is the technician's side: it decodes the frames and sends input.
//
// The Backend validates requests, so a session that grabs outside the display fails its test.
package screentest
