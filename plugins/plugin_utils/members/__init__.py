"""Plans how a deploy gets from the members that a cluster has to those that the inventory names. There is no IO here.

A process reads its list of members once, and connects only to hosts in that list. So a deploy has this order:

    before     promote, demote and remove members. All of them are still in every list.
    (install)  write the new list, and create the data of new members
    between    add replaced voters, whose names the processes know. The cluster needs their votes for the restarts.
    (clean)    remove the service and its data from former members
    (restart)  one master at a time
    after      add all other new members

The plan is never stored. After an interruption, the next deploy plans again from the state that it finds.
"""
