package quorum

var DeadNodePermits = (*Gate).deadNodePermits
