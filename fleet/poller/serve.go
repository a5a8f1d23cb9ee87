package main

import (
	"context"
	"log/slog"
	"net"
	"net/http"

	"warren/internal/child"
)

func serve(ctx context.Context, listener net.Listener, _ string, _ *http.Client, log *slog.Logger) error {
	return child.Serve(ctx, listener, http.NewServeMux(), log)
}
