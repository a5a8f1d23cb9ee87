package diagnostics

import (
	"context"
	"strings"
	"time"
)

// displayTimeout bounds the search for displays.
const displayTimeout = 3 * time.Second

// checkScreens lists the displays that a desktop session could show. The check passes even if there
// are none.
func checkScreens(ctx context.Context) Finding {
	ctx, cancel := context.WithTimeout(ctx, displayTimeout)
	defer cancel()

	viewable, err := findDisplays(ctx)
	switch {
	case len(viewable) == 0:
		return okFinding("screens", "none that this user can view: %v", err)
	case err != nil:
		return okFinding("screens", "%s can be viewed, others cannot: %v", strings.Join(viewable, ", "), err)
	}
	return okFinding("screens", "%s can be viewed", strings.Join(viewable, ", "))
}
