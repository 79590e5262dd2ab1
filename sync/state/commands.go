package state

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// commandsFolder has one document for each audit record that a command has left for the service. A single document would fill up
// while the service is down.
const commandsFolder = "commands/"

// LeaveRecord stores a command's audit record until the service calls [CollectRecords]. It is safe to repeat.
func (s *Store) LeaveRecord(ctx context.Context, id string, record any) error {
	if err := Put(ctx, s, commandsFolder+id+".json", record); err != nil {
		return err
	}

	// The service polls the pause anyway, so it need not list the folder while no command runs.
	return Update(ctx, s, pauseFile, func(doc *PauseState) error {
		doc.NewestRecord = id
		return nil
	})
}

// CollectRecords calls save for each record that commands have left, in the order of their IDs, and deletes it. A record that
// fails stays, and does not hold up the others. newest is the [PauseState.NewestRecord] that the caller has read; if it is empty,
// no request is made.
func CollectRecords[T any](ctx context.Context, s *Store, newest string, save func(T) error) error {
	if newest == "" {
		return nil
	}

	objects, err := s.notes.List(ctx, s.prefix+commandsFolder)
	if err != nil {
		return fmt.Errorf("list the records of commands: %w", err)
	}

	var failures []error
	for _, object := range objects {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := collectRecord(ctx, s, strings.TrimPrefix(object.Key, s.prefix), save); err != nil {
			failures = append(failures, err)
		}
	}
	if len(failures) > 0 {
		return errors.Join(failures...)
	}

	// A command may have left another record since the listing.
	return Update(ctx, s, pauseFile, func(doc *PauseState) error {
		if doc.NewestRecord == newest {
			doc.NewestRecord = ""
		}
		return nil
	})
}

func collectRecord[T any](ctx context.Context, s *Store, name string, save func(T) error) error {
	record, found, err := Get[T](ctx, s, name)
	if err != nil {
		return err
	}
	if !found {
		return nil
	}

	if err := save(record); err != nil {
		return fmt.Errorf("save %s: %w", s.path(name), err)
	}
	return s.notes.Delete(ctx, s.prefix+name)
}
