package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/coder/websocket"

	"warren/test/viewer"
)

// frame is the first byte of a picture's message.
const frame = 3

func main() {
	video := flag.Bool("video", false, "ask for video, and end at its first frame")
	flag.Parse()
	if flag.NArg() != 2 {
		fmt.Fprintln(os.Stderr, "look: ADDRESS and DEVICE are missing")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	if err := look(ctx, flag.Arg(0), flag.Arg(1), *video); err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "look:", err)
		os.Exit(1)
	}
}

func look(ctx context.Context, address, device string, video bool) error {
	ws, err := viewer.Open(ctx, address, viewer.Begin{Device: device, Verb: "control", Virtual: true})
	if err != nil {
		return err
	}
	defer func() { _ = ws.CloseNow() }()
	for seen := false; ; {
		kind, data, err := ws.Read(ctx)
		switch {
		case err != nil:
			return err
		case kind == websocket.MessageText:
			fmt.Println(string(data))
		case data[0] == frame && video:
			return awaitVideo(ctx, ws, data)
		case data[0] == frame && !seen:
			seen = true
			fmt.Println("a picture")
		}
	}
}
