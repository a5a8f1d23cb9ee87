package screen

import (
	"context"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
)

// AwaitFrame reads the viewer's end of a session until a whole frame has arrived, and discards the
// frame. It passes the events that come before the frame to onEvent.
func AwaitFrame(ctx context.Context, stream session.Stream, onEvent func(*warrenv1.ScreenEvent)) error {
	var joiner Joiner
	for {
		message, err := stream.Receive(ctx)
		if err != nil {
			return err
		}

		whole, err := joiner.Add(message)
		switch {
		case err != nil:
			return err
		case whole == nil:
			continue
		case whole[0] == kindLast:
			return nil
		}

		event := &warrenv1.ScreenEvent{}
		if err := proto.Unmarshal(whole[1:], event); err != nil {
			return err
		}
		onEvent(event)
	}
}
