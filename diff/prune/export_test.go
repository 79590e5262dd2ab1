package prune

var IsSetting = isSetting
