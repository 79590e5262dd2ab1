// Package systemd answers: does systemd take the unit, and does the unit give quorate the right arguments and no more
// rights than it needs? It holds tests only.
package systemd
