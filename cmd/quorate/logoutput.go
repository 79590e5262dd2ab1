package main

import (
	"io"
	"sync"
)

// A logOutput is where a log is written. It can be changed while other goroutines are logging.
type logOutput struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *logOutput) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(line)
}

func (l *logOutput) redirect(w io.Writer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.w = w
}
