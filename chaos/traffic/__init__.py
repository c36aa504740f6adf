"""The clients of a run. Each is a process (`python -m chaos.traffic`), which records what it does and sees.

The runner and the clients exchange lines through the clients' standard input and output:

    writer                     follower                        runner
    ready  (has logged in)     ready  (follows all authors)
                                                               go               to writers: begin to post
                                                               stop             to writers: wait for answers, and end
                                                               on MASTER        to followers: read from this master
                               moved
                                                               until POSITION   to followers: end at this position

Mixers and visitors work like writers. So do course clients, but after `stop` they keep their timelines open until
`leave`. All clients also end when their standard input does, so that none outlives a runner that has crashed.
"""
