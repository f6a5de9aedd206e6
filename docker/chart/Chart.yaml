apiVersion: v2
name: cloakroom
description: A highly available cluster of Cloakroom, a Redis-compatible in-memory session store
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.30.0-0"  # for a preStop hook without a shell
keywords: [sessions, redis]
icon: "data:image/svg+xml,%3Csvg%20xmlns='http://www.w3.org/2000/svg'%20viewBox='0%200%2016%2016'%3E%3Cpath%20d='M6%204a2%202%200%201%201%202%202v1l7%206H1l7-6'%20fill='none'%20stroke='black'/%3E%3C/svg%3E"
