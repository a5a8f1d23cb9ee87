package main

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
)

const (
	// input is the first byte of a viewer's message.
	input = 0x11
	// codecAt is where a frame's message names its codec, which is 0 for a lossless frame.
	codecAt = 9
)

// awaitVideo asks for video, and acknowledges frames from message on until one is video.
func awaitVideo(ctx context.Context, ws *websocket.Conn, message []byte) error {
	err := send(ctx, ws, &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Quality{Quality: &warrenv1.ScreenChoice{Mode: "video"}}})
	for ; err == nil; _, message, err = ws.Read(ctx) {
		if message[0] != frame {
			continue
		}
		if message[codecAt] != 0 {
			fmt.Println("a video")
			return nil
		}
		ack := &warrenv1.ScreenAck{Number: binary.LittleEndian.Uint32(message[1:])}
		if err := send(ctx, ws, &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Ack{Ack: ack}}); err != nil {
			return err
		}
	}
	return err
}

func send(ctx context.Context, ws *websocket.Conn, message *warrenv1.ScreenInput) error {
	data, err := proto.Marshal(message)
	if err != nil {
		return err
	}
	return ws.Write(ctx, websocket.MessageBinary, append([]byte{input}, data...))
}
