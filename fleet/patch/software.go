package patch

import (
	"context"
	"fmt"
)

// installSoftware is the action software.install on Linux. If all packages are already installed,
// it uses neither the network nor the package manager.
func (r *run) installSoftware(ctx context.Context) error {
	missing, _, err := r.splitByInstalled(ctx, r.request.packages)
	if err != nil || len(missing) == 0 {
		return err
	}

	// Do not refresh on Arch Linux: installing from newer lists without upgrading everything would
	// mix two states of the system.
	if _, isPacman := r.manager.(pacman); !isPacman {
		if err := r.manager.refreshLists(ctx); err != nil {
			r.printLine("Not all package lists were refreshed: %v", err)
		}
	}

	if err := r.manager.installPackages(ctx, missing); err != nil {
		return err
	}
	return r.verifyResult(ctx, r.request.packages, nil)
}

// removeSoftware is the action software.remove on Linux.
func (r *run) removeSoftware(ctx context.Context) error {
	_, present, err := r.splitByInstalled(ctx, r.request.packages)
	if err != nil || len(present) == 0 {
		return err
	}
	if err := r.checkRemovable(present); err != nil {
		return err
	}

	if err := r.manager.removePackages(ctx, present); err != nil {
		return err
	}
	return r.verifyResult(ctx, nil, present)
}

// verifyResult checks in the package database that the packages were installed and removed, since a
// package manager can succeed without doing as it was told.
func (r *run) verifyResult(ctx context.Context, installed, removed []packageSpec) error {
	missing, _, err := r.splitByInstalled(ctx, installed)
	if err != nil {
		return err
	}
	if len(missing) > 0 {
		return fmt.Errorf("%s did not install %s: use the package's own name, and a whole version", r.software.Manager(), shortList(formatSpecs(missing, "=")))
	}

	_, present, err := r.splitByInstalled(ctx, removed)
	if err == nil && len(present) > 0 {
		return fmt.Errorf("%s did not remove %s: its output says why", r.software.Manager(), shortList(formatSpecs(present, "=")))
	}
	return err
}
