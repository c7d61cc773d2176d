module project

go 1.27

require zabsim v0.0.0

replace zabsim => ../../../../sim/integrations/go
