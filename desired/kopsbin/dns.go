package kopsbin

import "golang.org/x/net/dns/dnsmessage"

// answerDNS gives every zone a name server, and no name an address. kops refuses a cluster with a public zone unless it finds NS
// records for it, and that is the only lookup that it makes past the proxy.
func answerDNS(query []byte) []byte {
	var message dnsmessage.Message
	if message.Unpack(query) != nil || len(message.Questions) != 1 {
		return nil
	}
	question := message.Questions[0]
	answer := dnsmessage.Message{Questions: message.Questions}
	answer.ID = message.ID
	answer.Response = true
	answer.Authoritative = true
	answer.RCode = dnsmessage.RCodeNameError
	if question.Type == dnsmessage.TypeNS {
		answer.RCode, answer.Answers = dnsmessage.RCodeSuccess, []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class},
			Body:   &dnsmessage.NSResource{NS: dnsmessage.MustNewName("ns.invalid.")},
		}}
	}
	packed, _ := answer.Pack() // then the lookup fails
	return packed
}
