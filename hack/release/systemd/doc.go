// Package systemd tests Quorate's systemd unit.
//
// The tests check that systemd accepts the unit, and that it gives quorate the right arguments and no more privileges than needed.
package systemd
